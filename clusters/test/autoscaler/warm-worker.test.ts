import { MINUTE_MS } from '@muster/protocol/time/units.ts'
import { expect, test } from 'vitest'
import { type CloudScene, decideIn } from './cloud-snapshots.ts'

/** The target for three workers that have been idle for some minutes, two of them since a run. */
function targetAfter(minutes: number, cloud: CloudScene = {}, hasDefaultTimeout = true) {
  const scene = { a: { ...cloud, workers: { live: 3, ...cloud.workers } } }
  const situation = { usedSlots: 0, runs: [-1000, 0], hasDefaultTimeout }
  const { state } = decideIn(scene, situation)
  return decideIn(scene, { ...situation, state, afterMs: minutes * MINUTE_MS }).targets.get('a')?.[0]
}

test('only the worker of the latest run stays, for a quarter of an hour', () => {
  expect(targetAfter(14)).toMatchObject({
    count: 1,
    idle: [0, 2],
    why: [expect.stringContaining('worker-a-1 stays for 15 minutes')],
  })
  expect(targetAfter(15)?.count).toBe(0)
})

test('it counts toward a minimum', () => {
  expect(targetAfter(6, { min: 1 })).toMatchObject({ count: 1, idle: [0, 2] })
})

test("a suspension, an evacuation and the owner's idle timeout win, but a full cloud does not", () => {
  expect(targetAfter(6, { workers: { isSuspended: true } })?.count).toBe(0)
  expect(targetAfter(6, { response: { isLeaving: true } })?.count).toBe(0)
  expect(targetAfter(6, {}, false)?.count).toBe(0)
  expect(targetAfter(6, { workers: { refusal: 'quota' } })?.count).toBe(1)
})
