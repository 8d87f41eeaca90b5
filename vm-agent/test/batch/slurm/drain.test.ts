import { createNotifier } from '@muster/runtime/async/notifier.ts'
import { runServices } from '@muster/runtime/lifecycle/service.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, onTestFinished, test } from 'vitest'
import { createSlurmJobs, DRAIN_REASON, nextSlurmStep } from '../../../src/batch/slurm/drain.ts'

test.each([
  [true, 'idle', 'none', 'DRAIN'],
  [true, 'allocated', 'none', 'DRAIN'],
  [true, 'draining*', DRAIN_REASON, 'wait'],
  [true, 'drained', DRAIN_REASON, undefined],
  [false, 'drained', DRAIN_REASON, 'RESUME'],
  [false, 'draining', DRAIN_REASON, 'RESUME'],
  [false, 'drained', 'broken disk', undefined],
  [false, 'mixed', 'none', undefined],
  [true, 'inval', 'Low CPUs', 'DRAIN'],
  [true, 'inval', DRAIN_REASON, undefined],
  [false, 'inval', DRAIN_REASON, 'RESUME'],
] as const)('draining: %s, the head reports "%s (%s)": %s', (isDraining, state, reason, step) => {
  expect(nextSlurmStep(isDraining, { state, reason, isBusy: false })).toBe(step)
})

test('the jobs of an invalid worker are waited for', () => {
  expect(nextSlurmStep(true, { state: 'inval', reason: DRAIN_REASON, isBusy: true })).toBe('wait')
})

/**
 * The jobs of a draining machine whose Slurm tools respond as `run` does.
 *
 * @param name - its Slurm node name, if it has one
 */
function start(name: string | undefined, run: (program: string) => string | undefined) {
  const clock = createVirtualClock()
  const shared = { clock, log: silentLog, changed: createNotifier() }
  const jobs = createSlurmJobs({
    ...shared,
    nodeName: async () => name,
    run: async ([program]) => run(program),
    isDraining: () => true,
  })
  const stop = new AbortController()
  const ended = runServices([jobs.service], { ...shared, signal: stop.signal, stopTimeoutMs: 1000 })
  onTestFinished(async () => {
    stop.abort()
    await ended
  })
  return { jobs, clock }
}

test('a machine without Slurm has no jobs to wait for', async () => {
  const { jobs, clock } = start(undefined, () => undefined)
  await clock.advance(1)
  expect(jobs.isPending()).toBe(false)
})

test('a worker without jobs is drained as soon as the head is notified', async () => {
  let state = 'idle 0/2/0/2 none'
  const { jobs, clock } = start('node', (program) => {
    if (program === 'scontrol') state = `drained 0/0/2/2 ${DRAIN_REASON}`
    return state
  })
  await clock.advance(1)
  expect(jobs.isPending()).toBe(false)
})

test('while the head is unreachable, the machine waits for running jobs and blocks new ones itself', async () => {
  let running: string | undefined = '4711\n'
  const printed: string[] = []
  const { jobs, clock } = start('node', (program) => {
    printed.push(program)
    if (program === 'systemctl') return ''
    return program === 'pgrep' ? running : undefined
  })
  await clock.advance(60_000)
  expect(jobs.isPending()).toBe(true)
  expect(printed).not.toContain('systemctl')
  running = undefined
  await clock.advance(10_000)
  expect(jobs.isPending()).toBe(false)
  expect(printed.slice(-3)).toEqual(['pgrep', 'systemctl', 'pgrep'])
})
