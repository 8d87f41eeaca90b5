import { expect, test } from 'vitest'
import { batchChanges } from '../../src/async/batch-changes.ts'
import { createVirtualClock } from '../virtual-clock.ts'

test('changes to a large collection are combined but never lost, and those to a small one are not delayed', async () => {
  const clock = createVirtualClock()
  const calls: number[] = []
  let size = 20
  const changed = batchChanges(
    clock,
    () => size,
    () => calls.push(clock.monotonic()),
  )
  changed()
  size = 1000
  for (let change = 0; change < 25; change++) {
    changed()
    await clock.advance(100)
  }
  await clock.advance(60_000)
  expect(calls).toEqual([0, 2000, 4000])
})
