import { expect, test } from 'vitest'
import { findPhases } from './critical-path.ts'

/** Each machine has the seconds at which it was created, had joined, and had applied its context. */
function criticalPath(machines: Readonly<Record<string, readonly number[]>>, up: number, result: number) {
  const events = Object.entries(machines).flatMap(([machine, seconds]) =>
    ['was created and is booting', 'has joined the cluster', 'applied context'].map((text, index) => ({
      machine,
      text,
      at: new Date((seconds[index] ?? 0) * 1000).toISOString(),
    })),
  )
  return findPhases(events, { started: 0, up: up * 1000, result: result * 1000 })
    .filter(({ isCritical }) => isCritical)
    .map(({ from, to }) => to - from)
}

test('every phase is critical if the worker is created for the first job', () => {
  const machines = { 'head-0': [5, 45, 70], 'worker-a-0': [80, 121, 140] }
  expect(criticalPath(machines, 73, 142)).toEqual([5, 40, 25, 3, 7, 41, 19, 2])
})

test('the boot of a worker beside the head is not critical', () => {
  expect(criticalPath({ 'head-0': [5, 45, 70], 'worker-a-0': [6, 47, 76] }, 73, 78)).toEqual([5, 40, 25, 6, 2])
})
