import { createIdleTimeTracker } from '@muster/cloud-agent/scaling/idle-time.ts'
import { expect, test } from 'vitest'

const MINUTE = 60_000

test("sums the workers' idle time and reports it every five minutes", () => {
  const reported: [string, number][][] = []
  const receive = createIdleTimeTracker((idleMs) => void reported.push([...idleMs]))
  const report = (minute: number, unused: number) =>
    receive({ at: minute * MINUTE, loads: [{ service: 'worker', waiting: 0, unused }] })
  for (const minute of [0, 1, 2, 2]) report(minute, 3)
  // A long gap between the head's reports is not counted.
  for (const minute of [12, 13, 14, 15, 16, 17]) report(minute, 0)
  expect(reported).toEqual([[['worker', 6 * MINUTE]]])
  for (const minute of [18, 19, 20, 21, 22]) report(minute, 1)
  expect(reported.slice(1)).toEqual([[['worker', MINUTE]]])
})
