import { createNotifier } from '@muster/runtime/async/notifier.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'
import { createBatchJobs, createStopwatch } from '../../src/batch/drain-service.ts'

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

test('a machine has work left from the moment that it drains, and again if a later check finds a job', async () => {
  const [clock, changed, { signal }] = [createVirtualClock(), createNotifier(), new AbortController()]
  const machine = { isDraining: false, hasJobs: false }
  const jobs = createBatchJobs({
    ...{ name: 'jobs', clock, changed, isReversible: true },
    isDraining: () => machine.isDraining,
    step: async () => !machine.hasJobs,
  })
  const isPendingAfter = async (change: Partial<typeof machine>) => {
    Object.assign(machine, change)
    const before = jobs.isPending()
    await jobs.recheck?.(signal)
    return [before, jobs.isPending()]
  }
  expect(await isPendingAfter({})).toEqual([false, false])
  expect(await isPendingAfter({ isDraining: true })).toEqual([true, false])
  expect(await isPendingAfter({ hasJobs: true })).toEqual([false, true])
})

test('a machine that drains again while it is being resumed has work left', async () => {
  const [clock, changed, { signal }] = [createVirtualClock(), createNotifier(), new AbortController()]
  let isDraining = true
  const step = (desired: boolean) => (desired ? Promise.resolve(true) : clock.sleep(1000).then(() => true))
  const jobs = createBatchJobs({ name: 'jobs', clock, changed, isReversible: true, isDraining: () => isDraining, step })
  await jobs.recheck?.(signal)
  isDraining = false
  void jobs.recheck?.(signal)
  await clock.advance(1)
  isDraining = true
  expect(jobs.isPending()).toBe(true)
})

test('a stopwatch starts again after its condition was false', async () => {
  const clock = createVirtualClock()
  const stopwatch = createStopwatch(clock)
  const times: number[] = []
  for (const isTrue of [true, true, false, true, true]) {
    times.push(stopwatch(isTrue))
    await clock.advance(1000)
  }
  expect(times).toEqual([0, 1000, 0, 0, 1000])
})

test('the end of a drain is announced', async () => {
  const [clock, changed, { signal }] = [createVirtualClock(), createNotifier(), new AbortController()]
  const jobs = createBatchJobs({
    name: 'jobs',
    clock,
    changed,
    isReversible: true,
    isDraining: () => true,
    step: async () => true,
  })
  const reports: boolean[] = []
  jobs.onChange(() => reports.push(jobs.isPending()))
  await jobs.recheck?.(signal)
  expect(reports).toEqual([false])
})
