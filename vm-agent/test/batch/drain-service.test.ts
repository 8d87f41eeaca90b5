import { createNotifier } from '@muster/runtime/async/notifier.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'
import { createBatchJobs } from '../../src/batch/drain-service.ts'

test('a drain that is canceled while jobs still run is undone', async () => {
  const [clock, changed, stop] = [createVirtualClock(), createNotifier(), new AbortController()]
  let [isDraining, isDrained] = [false, false]
  const step = async (desired: boolean) => {
    isDrained = desired
    return !desired
  }
  const { service } = createBatchJobs({ name: 'jobs', clock, changed, isDraining: () => isDraining, step })
  const ended = service.run({ signal: stop.signal, ready: () => undefined })
  for (const desired of [false, true, false]) {
    isDraining = desired
    changed.notify()
    await clock.advance(10_000)
    expect(isDrained).toBe(desired)
  }
  stop.abort()
  await ended
})
