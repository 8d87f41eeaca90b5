import { createIdleTime } from '@muster/cloud-agent/scaling/idle-time.ts'
import { expect, test } from 'vitest'

const MINUTE = 60_000

test('adds up the time of workers without a job, and tells it every five minutes', () => {
  const reported: [string, number][][] = []
  const receive = createIdleTime((idleMs) => void reported.push([...idleMs]))
  const report = (minute: number, unused: number) =>
    receive({ at: minute * MINUTE, loads: [{ service: 'worker', waiting: 0, unused }] })
  for (const minute of [0, 1, 2, 2]) report(minute, 3)
  // A head that was silent for longer says nothing about that time.
  for (const minute of [12, 13, 14, 15, 16, 17]) report(minute, 0)
  expect(reported).toEqual([[['worker', 6 * MINUTE]]])
  for (const minute of [18, 19, 20, 21, 22]) report(minute, 1)
  expect(reported.slice(1)).toEqual([[['worker', MINUTE]]])
})
