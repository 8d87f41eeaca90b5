import { createNotifier } from '@muster/runtime/async/notifier.ts'
import { runServices } from '@muster/runtime/lifecycle/service.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, onTestFinished, test } from 'vitest'
import { createCondorJobs } from '../../../src/batch/htcondor/drain.ts'

/** A machine that runs these daemons. It is draining, unless it was before the agent's start. */
function start(running: Set<string>, wasDraining = false) {
  const clock = createVirtualClock()
  const shared = { clock, log: silentLog, changed: createNotifier() }
  const reported: string[] = []
  const state = { isDraining: !wasDraining, isResponsive: true, hasDrainingFile: wasDraining }
  /** Each of these commands fails once. */
  const failing = new Set<string>()
  const jobs = createCondorJobs({
    ...shared,
    drainingFile: {
      wasSet: wasDraining,
      set: async (isDraining) => void Object.assign(state, { hasDrainingFile: isDraining }),
    },
    isRunning: async (program) => running.has(program),
    run: async (argv) => {
      reported.push(argv.join(' '))
      return state.isResponsive && !failing.delete(argv.join(' ')) ? '' : undefined
    },
    isDraining: () => state.isDraining,
  })
  const stop = new AbortController()
  const ended = runServices([jobs.service], { ...shared, signal: stop.signal, stopTimeoutMs: 1000 })
  onTestFinished(async () => {
    stop.abort()
    await ended
  })
  return { jobs, clock, reported, state, failing, changed: shared.changed }
}

test('a machine without HTCondor has no jobs to wait for, and would start none if it got HTCondor', async () => {
  const { jobs, clock, reported, state } = start(new Set())
  await clock.advance(1)
  expect([jobs.isPending(), state.hasDrainingFile]).toEqual([false, true])
  expect(reported).toEqual([])
})

test('HTCondor is turned off once, its last job is awaited, and it is turned on again', async () => {
  const running = new Set(['condor_master', 'condor_startd'])
  const { jobs, clock, reported, state, changed } = start(running)
  await clock.advance(60_000)
  expect(jobs.isPending()).toBe(true)
  expect(reported).toEqual(['condor_off -peaceful -daemon startd'])
  running.delete('condor_startd')
  await clock.advance(5_000)
  expect(jobs.isPending()).toBe(false)
  state.isDraining = false
  changed.notify()
  await clock.advance(1)
  expect(reported.slice(1)).toEqual(['condor_reconfig', 'condor_on -daemon startd'])
})

test('a machine is not drained while HTCondor ignores the command, even between daemon restarts', async () => {
  const { jobs, clock, reported, state } = start(new Set(['condor_master']))
  state.isResponsive = false
  await clock.advance(10_000)
  expect(jobs.isPending()).toBe(true)
  expect(reported.length).toBeGreaterThan(2)
  state.isResponsive = true
  await clock.advance(5_000)
  expect(jobs.isPending()).toBe(false)
})

test.each([true, false])(
  'a daemon that never stops delays the drain only while a job runs; it responds: %s',
  async (isResponsive) => {
    const running = new Set(['condor_master', 'condor_startd', 'condor_starter'])
    const { jobs, clock, reported, state } = start(running)
    state.isResponsive = isResponsive
    await clock.advance(3_600_000)
    expect(jobs.isPending()).toBe(true)
    running.delete('condor_starter')
    await clock.advance(310_000)
    expect(jobs.isPending()).toBe(false)
    expect(reported.at(-1)).toBe('systemctl stop --no-block condor')
  },
)

test.each([[[]], [['condor_master']]])('a job that outlives its startd is waited for, beside %j', async (others) => {
  const { jobs, clock } = start(new Set(['condor_starter', ...others]))
  await clock.advance(600_000)
  expect(jobs.isPending()).toBe(true)
})

test('a drain is undone even if it was canceled while the agent was down', async () => {
  const { clock, reported } = start(new Set(['condor_master']), true)
  await clock.advance(1)
  expect(reported).toEqual(['condor_reconfig', 'condor_on -daemon startd'])
})

test('a startd that returns after the drain is turned off again', async () => {
  const running = new Set(['condor_master'])
  const { jobs, clock, reported } = start(running)
  await clock.advance(600_000)
  running.add('condor_startd')
  await clock.advance(10_000)
  expect([jobs.isPending(), reported]).toEqual([true, Array(2).fill('condor_off -peaceful -daemon startd')])
})

test.each(['a restart', 'a canceled drain'])('HTCondor is turned off again after %s', async (cause) => {
  const running = new Set(['condor_master', 'condor_startd', 'condor_starter'])
  const { clock, reported, state, changed } = start(running)
  await clock.advance(1)
  if (cause === 'a restart') running.delete('condor_master')
  else state.isDraining = false
  await clock.advance(5_000)
  running.add('condor_master')
  state.isDraining = true
  changed.notify()
  await clock.advance(5_000)
  expect(reported.filter((command) => command.startsWith('condor_off'))).toHaveLength(2)
})

test('an HTCondor without a startd that does not respond is not waited for forever', async () => {
  const { jobs, clock, state } = start(new Set(['condor_master']))
  state.isResponsive = false
  await clock.advance(600_000)
  expect(jobs.isPending()).toBe(false)
})

test.each(['systemctl start condor', 'condor_reconfig', 'condor_on -daemon startd'])(
  'when a drain that has stopped HTCondor is canceled, "%s" is repeated until it succeeds',
  async (command) => {
    const running = new Set(['condor_master', 'condor_startd'])
    const { clock, reported, state, failing, changed } = start(running)
    await clock.advance(600_000)
    if (command.startsWith('systemctl')) running.clear()
    failing.add(command)
    state.isDraining = false
    changed.notify()
    await clock.advance(60_000)
    expect(reported.filter((one) => one === command)).toHaveLength(2)
  },
)
