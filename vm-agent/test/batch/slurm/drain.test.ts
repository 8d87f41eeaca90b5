import { DRAIN_REASON } from '@muster/contexts/plugins/slurm/layout.ts'
import { createNotifier } from '@muster/runtime/async/notifier.ts'
import { runServices } from '@muster/runtime/lifecycle/service.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, onTestFinished, test } from 'vitest'
import { createSlurmJobs, nextSlurmStep } from '../../../src/batch/slurm/drain.ts'
import type { RunningProcess } from '../../../src/machine/running-programs.ts'

test.each([
  [true, 'idle', 'none', 'DRAIN'],
  [true, 'allocated', 'none', 'DRAIN'],
  [true, 'draining*', DRAIN_REASON, 'wait'],
  [true, 'drained', DRAIN_REASON, undefined],
  [false, 'drained', DRAIN_REASON, 'RESUME'],
  [false, 'draining', DRAIN_REASON, 'RESUME'],
  [false, 'drained', 'broken disk', undefined],
  [false, 'drained', 'none', 'RESUME'],
  [false, 'drained~', 'none', undefined],
  [false, 'mixed', 'none', undefined],
  [true, 'drained', 'the head cannot reach slurmd:6818', 'DRAIN'],
  [true, 'down', DRAIN_REASON, 'DRAIN'],
  [false, 'down', DRAIN_REASON, undefined],
  [true, 'down', 'Not responding', 'DRAIN'],
  [true, 'down', 'broken disk', undefined],
  [true, 'draining', 'broken disk', 'wait'],
  [true, 'inval', 'Low CPUs', 'DRAIN'],
  [true, 'inval', DRAIN_REASON, undefined],
  [false, 'inval', DRAIN_REASON, 'RESUME'],
] as const)('draining: %s, the head reports "%s (%s)": %s', (isDraining, state, reason, step) => {
  expect(nextSlurmStep(isDraining, { state, reason, isBusy: false })).toBe(step)
})

test.each([
  ['inval', DRAIN_REASON],
  ['fail', 'broken disk'],
  ['failing', 'broken disk'],
])('the jobs of a worker that is "%s (%s)" are waited for', (state, reason) => {
  expect(nextSlurmStep(true, { state, reason, isBusy: true })).toBe('wait')
  expect(nextSlurmStep(true, { state, reason, isBusy: false })).toBeUndefined()
})

/**
 * The jobs of a draining machine whose Slurm tools respond as `run` does.
 *
 * @param name - its Slurm node name, if it has one
 */
function start(name: string | undefined, run: (program: string, argv: readonly string[]) => string | undefined) {
  const clock = createVirtualClock()
  const shared = { clock, log: silentLog, changed: createNotifier() }
  const machine = { processes: [] as readonly RunningProcess[], isDraining: true, hasDrainingFile: false }
  const jobs = createSlurmJobs({
    ...shared,
    drainingFile: {
      wasSet: false,
      set: async (isDraining) => void Object.assign(machine, { hasDrainingFile: isDraining }),
    },
    nodeName: async () => name,
    run: async (argv) => run(argv[0], argv),
    processes: async () => machine.processes,
    isDraining: () => machine.isDraining,
  })
  const stop = new AbortController()
  const ended = runServices([jobs.service], { ...shared, signal: stop.signal, stopTimeoutMs: 1000 })
  onTestFinished(async () => {
    stop.abort()
    await ended
  })
  const recheck = async () => {
    await jobs.recheck?.(stop.signal)
    return jobs.isPending()
  }
  return { jobs, clock, machine, recheck }
}

test('a machine without Slurm has no jobs to wait for, and would start none if it got Slurm', async () => {
  const { jobs, clock, machine } = start(undefined, () => undefined)
  await clock.advance(1)
  expect([jobs.isPending(), machine.hasDrainingFile]).toEqual([false, true])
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

const SLURMD = { pid: 10, parent: 1, name: 'slurmd' }
const STEP = { pid: 11, parent: 1, name: 'slurmstepd' }
const JOB = { pid: 12, parent: 11, name: 'python' }
const HOUR = 3_600_000

test('while the head is unreachable, the machine waits for running jobs and blocks new ones itself', async () => {
  const printed: string[] = []
  const { jobs, clock, machine } = start('node', (program) => {
    printed.push(program)
    return program === 'systemctl' ? '' : undefined
  })
  machine.processes = [STEP, JOB]
  await clock.advance(HOUR)
  expect(jobs.isPending()).toBe(true)
  expect(printed).not.toContain('systemctl')
  machine.processes = []
  await clock.advance(10_000)
  expect(jobs.isPending()).toBe(false)
  expect(printed.at(-1)).toBe('systemctl')
})

test('a machine whose image lacks Slurm is drained within seconds', async () => {
  const { jobs, clock } = start('node', () => undefined)
  await clock.advance(20_000)
  expect(jobs.isPending()).toBe(false)
})

test.each([undefined, 'idle 0/2/0/2 none'])(
  'a slurmd that cannot be drained or stopped is killed: %s',
  async (node) => {
    const printed: string[] = []
    const { jobs, clock, machine } = start('node', (program, argv) => {
      printed.push(argv.join(' '))
      return program === 'sinfo' ? node : undefined
    })
    machine.processes = [SLURMD, { pid: 20, parent: 1, name: 'sshd' }]
    await clock.advance(20_000)
    expect(jobs.isPending()).toBe(false)
    expect(printed.at(-1)).toBe('sh -c kill -KILL 10')
  },
)

test('a job that has ended and cannot report that is not waited for forever', async () => {
  const { jobs, clock, machine } = start('node', () => undefined)
  machine.processes = [SLURMD, STEP, { ...STEP, pid: 13, parent: STEP.pid }]
  await clock.advance(HOUR / 6)
  expect(jobs.isPending()).toBe(true)
  await clock.advance(HOUR / 6)
  expect(jobs.isPending()).toBe(false)
})

test.each([
  ['0/0/2/2', 'CG\n', false],
  ['0/0/2/2', 'CG\nS\n', true],
  ['0/0/2/2', undefined, true],
  ['1/0/1/2', 'CG\nR\n', true],
  ['1/0/1/2', '', true],
])('with CPUs %s and jobs %j, the drain is still waiting after ten minutes: %s', async (cpus, states, isPending) => {
  const { jobs, clock } = start('node', (program) =>
    program === 'squeue' ? states : `draining* ${cpus} ${DRAIN_REASON}`,
  )
  await clock.advance(60_000)
  expect(jobs.isPending()).toBe(true)
  await clock.advance(HOUR / 6)
  expect(jobs.isPending()).toBe(isPending)
})

test('a job that the head has forgotten is waited for', async () => {
  const { jobs, clock, machine } = start('node', () => '')
  machine.processes = [STEP, JOB]
  await clock.advance(HOUR / 2)
  expect(jobs.isPending()).toBe(true)
})

test('a slurmd that has not registered yet is waited for, and then drained', async () => {
  let state = ''
  const { jobs, clock, machine } = start('node', (program) => {
    if (program === 'scontrol') state = `draining 1/0/1/2 ${DRAIN_REASON}`
    return state
  })
  machine.processes = [SLURMD]
  await clock.advance(1)
  expect(jobs.isPending()).toBe(true)
  state = 'mixed 1/1/0/2 none'
  await clock.advance(HOUR)
  expect([jobs.isPending(), state]).toEqual([true, expect.stringContaining('draining')])
})

test('a drained machine without slurmd needs no head to stay drained, but is not drained with a job', async () => {
  let state: string | undefined = ''
  const { clock, machine, recheck } = start('head', () => state)
  await clock.advance(1)
  state = undefined
  expect(await recheck()).toBe(false)
  machine.processes = [STEP, JOB]
  expect(await recheck()).toBe(true)
})

test('a draining worker has the head drop a job that has ended', async () => {
  const printed: string[] = []
  const { clock, machine } = start('node', (program, argv) => {
    printed.push(argv.join(' '))
    return program === 'squeue' ? '7|1|1|N/A|node|None|\n' : `draining 1/0/1/2 ${DRAIN_REASON}`
  })
  machine.processes = [SLURMD]
  await clock.advance(40_000)
  expect(printed).toContain('sh -c kill -HUP 10')
})

test('after an outage of the head, it also drops such a job beside one that still runs', async () => {
  const printed: string[] = []
  const head = { isUp: true, jobs: '7|1|1|N/A|node|None|\n' }
  const { clock, machine } = start('node', (program, argv) => {
    printed.push(argv.join(' '))
    if (program === 'cat') return 'slurmstepd: [7.batch]'
    if (head.isUp) return program === 'squeue' ? head.jobs : `draining 2/0/0/2 ${DRAIN_REASON}`
    return undefined
  })
  machine.processes = [SLURMD, STEP, JOB]
  await clock.advance(1)
  head.isUp = false
  await clock.advance(5_000)
  Object.assign(head, { isUp: true, jobs: `6|1|1|N/A|node|None|\n${head.jobs}` })
  await clock.advance(70_000)
  expect(printed).toContain('sh -c kill -HUP 10')
})

test.each([
  ['holds the folders of a job that has ended', 'sleep', 'slurmstepd: [7.extern]', false],
  ["is the job's own", 'sleep', 'slurmstepd: [7.batch]', true],
  ['has an unknown step', 'sleep', undefined, true],
  ['was started from a login', 'python', 'slurmstepd: [7.extern]', true],
])('whether a drain without a head waits for a process that %s', async (_, name, title, isPending) => {
  const { jobs, clock, machine } = start('node', (program) => (program === 'cat' ? title : undefined))
  machine.processes = [STEP, { ...JOB, name }]
  await clock.advance(HOUR / 3)
  expect(jobs.isPending()).toBe(isPending)
})

test('a job that starts just before slurmd is stopped is waited for', async () => {
  const { jobs, clock, machine } = start('node', (program) => {
    if (program === 'systemctl') machine.processes = [STEP, JOB]
    return undefined
  })
  const reports: boolean[] = []
  jobs.onChange(() => reports.push(jobs.isPending()))
  await clock.advance(60_000)
  expect([machine.processes, reports]).toEqual([[STEP, JOB], []])
})

test('an allocation without a process is waited for, although the head refuses the drain', async () => {
  const { jobs, clock } = start('node', (program) => (program === 'sinfo' ? 'mixed 1/1/0/2 none' : undefined))
  await clock.advance(60_000)
  expect(jobs.isPending()).toBe(true)
})

test('an allocation without a process is waited for, although single requests to the head keep failing', async () => {
  let count = 0
  const { jobs, clock } = start('node', (program) =>
    program === 'sinfo' && ++count % 2 === 0 ? `draining 1/0/1/2 ${DRAIN_REASON}` : undefined,
  )
  const reports: boolean[] = []
  jobs.onChange(() => reports.push(jobs.isPending()))
  await clock.advance(60_000)
  expect(reports).toEqual([])
})

test('a drained worker that somebody resumes is drained again, and its new job is waited for', async () => {
  let state = `drained 0/0/2/2 ${DRAIN_REASON}`
  const { clock, machine, recheck } = start('node', (program) => {
    if (program === 'scontrol') state = `draining 1/0/1/2 ${DRAIN_REASON}`
    return state
  })
  machine.processes = [SLURMD]
  await clock.advance(1)
  expect(await recheck()).toBe(false)
  state = 'mixed 1/1/0/2 none'
  expect([await recheck(), state]).toEqual([true, expect.stringContaining('draining')])
})

test('a worker whose slurmd is down when the drain begins has the head drain it', async () => {
  let state = 'mixed 1/1/0/2 none'
  const { machine, recheck } = start('node', (program) => {
    if (program === 'scontrol') state = `draining* 1/0/1/2 ${DRAIN_REASON}`
    return state
  })
  machine.isDraining = false
  await recheck()
  machine.isDraining = true
  expect([await recheck(), await recheck(), state]).toEqual([true, true, expect.stringContaining('draining')])
})

test('a step that has no process yet is waited for, however long the machine was idle before', async () => {
  const { clock, machine, recheck } = start('node', () => undefined)
  machine.processes = [SLURMD]
  await clock.advance(HOUR / 2)
  machine.processes = [SLURMD, STEP]
  expect(await recheck()).toBe(true)
})

test.each([
  ['has stopped its unit', [], 0, 2],
  ['has killed it', [SLURMD], 1, 2],
  ['has not found it', [], 1, 0],
])(
  'a canceled drain that %s starts slurmd only if it ran before, until that succeeds',
  async (_, processes, stopCode, starts) => {
    let attempts = 0
    const { clock, machine } = start('node', (_program, [, action]) => {
      if (action === 'start') return ++attempts === 1 ? undefined : ''
      return action === 'stop' && stopCode === 0 ? '' : undefined
    })
    machine.processes = processes
    await clock.advance(20_000)
    machine.isDraining = false
    await clock.advance(120_000)
    expect(attempts).toBe(starts)
  },
)

test('a worker whose drain is canceled is resumed, even if the head is away and then refuses once', async () => {
  let state: string | undefined = `drained 0/0/2/2 ${DRAIN_REASON}`
  const updates: string[] = []
  const { clock, machine, recheck } = start('node', (program, argv) => {
    if (program === 'scontrol' && updates.push(argv[3] ?? '') === 2) state = 'idle 0/2/0/2 none'
    return state
  })
  await clock.advance(1)
  machine.isDraining = false
  const drained = state
  state = undefined
  await recheck()
  state = drained
  await clock.advance(120_000)
  expect(updates).toEqual(['State=RESUME', 'State=RESUME'])
})

test('a job of which only the holder of its folders is left is ended, without an outage of the head', async () => {
  const printed: string[] = []
  const head = { jobs: '7|1|1|N/A|node|None|\n', steps: 'slurmstepd: [7.batch]' }
  const { clock, machine } = start('node', (program, argv) => {
    printed.push(argv.join(' '))
    if (program === 'cat') return head.steps
    return program === 'squeue' ? head.jobs : `draining 1/0/1/2 ${DRAIN_REASON}`
  })
  machine.processes = [SLURMD, STEP]
  await clock.advance(60_000)
  head.steps = 'slurmstepd: [7.extern]'
  await clock.advance(HOUR / 2)
  expect(printed).toContain('scontrol requeue 7')
})
