import type { HostTarget } from '@muster/protocol/wire/hosts/hosting.ts'
import type { HostSurvey } from '@muster/vm-agent/host/instance-runtime.ts'
import { afterFailure, afterStart, conditionOf, type HostFacts, nextAction } from '@muster/vm-agent/host/next-action.ts'
import { describe, expect, test } from 'vitest'

const NOW = 1_000_000
const name = 'muster-abcdefghijklmnopqrst'
const instance = { name, agent: 'tag', boot: 0 }
const loan = { agent: 'peer', origins: ['http://192.0.2.7:4003'], cluster: 'lab', owner: 'ada' }
const survey: HostSurvey = {
  capacity: { cpus: 4, memoryMiB: 8192, diskGiB: 20, architecture: 'x86_64' },
  steps: [],
  problems: [],
  warnings: [],
  takenUids: [1000],
  address: undefined,
}

const target = (change: Partial<HostTarget> = {}, at = NOW) => ({
  received: { target: { instances: [{ ...instance, isStopped: false }], deleted: [], ...change }, at },
})
const NEW_WORKER = { instances: [{ ...instance, isStopped: false, userData: 'join' }] }
const STOPPED = { local: [{ name, isRunning: false, isOutdated: false }] }
const EMPTY = { local: [], record: { loan, instances: [], obsolete: [] } }

/** A machine that runs its worker, as its cloud agent wants. */
function factsWith(change: Partial<HostFacts> = {}): HostFacts {
  return {
    record: { loan, instances: [instance], obsolete: [] },
    takeBack: undefined,
    local: [{ name, isRunning: true, isOutdated: false }],
    ...target(),
    surveyed: { survey, uids: [], at: NOW },
    preparedAt: NOW,
    step: undefined,
    failure: undefined,
    errors: new Map(),
    starts: new Map(),
    ...change,
  }
}
const actionWith = (change: Partial<HostFacts>, now = NOW) => nextAction(factsWith(change), now)

describe('a lent machine deletes', () => {
  test('nothing that its cloud agent merely omits, or while that is unreachable', () => {
    expect(actionWith({})).toBeUndefined()
    expect(actionWith(target({ instances: [] }))).toBeUndefined()
    expect(actionWith({ received: undefined })).toBeUndefined()
  })

  test('what its cloud agent names, if it has that', () => {
    expect(actionWith(target({ instances: [], deleted: [name] }))).toEqual({ type: 'delete', name })
    expect(actionWith(target({ deleted: ['muster-tsrqponmlkjihgfedcba'] }))).toBeUndefined()
  })

  test('the worker of an earlier loan', () => {
    const record = { loan, instances: [], obsolete: [name] }
    expect(actionWith({ record, received: undefined })).toEqual({ type: 'delete', name })
  })

  test('the remains of an interrupted creation, once they are no longer wanted', () => {
    expect(actionWith({ local: [], ...target({ instances: [] }) })).toEqual({ type: 'delete', name })
    expect(actionWith({ local: [], received: undefined })).toBeUndefined()
    expect(actionWith({ local: [], ...target(NEW_WORKER) })).toMatchObject({ type: 'create' })
  })
})

test('an unpaired machine ends its loan once it has no worker, and no cluster lists it', () => {
  const unlisted = { ...EMPTY, ...target({ instances: [] }) }
  expect(actionWith({ ...unlisted, isUnpaired: true })).toEqual({ type: 'release' })
  expect(actionWith({ ...unlisted, isUnpaired: false })).toBeUndefined()
  expect(actionWith({ ...target({ instances: [] }), isUnpaired: true })).toBeUndefined()
  expect(actionWith({ ...EMPTY, received: undefined, isUnpaired: true })).toBeUndefined()
  const listed = target({ instances: [], cluster: { name: 'lab', uids: [] } })
  expect(actionWith({ ...EMPTY, ...listed, isUnpaired: true })).toBeUndefined()
})

describe('the person at the machine', () => {
  test('stops the worker with a pause, whatever the cloud agent wants', () => {
    expect(actionWith({ takeBack: 'paused' })).toEqual({ type: 'stop', name })
    expect(actionWith({ takeBack: 'paused', ...STOPPED })).toBeUndefined()
    expect(actionWith({ takeBack: 'paused', ...EMPTY, ...target(NEW_WORKER) })).toBeUndefined()
    expect(conditionOf(factsWith({ takeBack: 'paused' })).state).toBe('paused')
  })

  test('leaves without the cloud agent, and nothing is released before the worker is gone', () => {
    const left = { takeBack: 'left', received: undefined } as const
    expect(actionWith(left)).toEqual({ type: 'stop', name })
    const stopped = factsWith({ ...left, ...STOPPED })
    expect(nextAction(stopped, NOW)).toEqual({ type: 'delete', name })
    expect(
      nextAction({ ...stopped, ...afterFailure(stopped, { type: 'delete', name }, 'busy', NOW) }, NOW),
    ).toBeUndefined()
    expect(actionWith({ ...left, ...EMPTY })).toEqual({ type: 'release' })
  })
})

describe('a worker starts', () => {
  test('again after a reboot, but only once the cloud agent has confirmed it', () => {
    expect(actionWith(STOPPED)).toEqual({ type: 'start', name })
    expect(actionWith({ ...STOPPED, received: undefined })).toBeUndefined()
    expect(actionWith({ ...STOPPED, ...target({}, NOW - 30_000) })).toBeUndefined()
  })

  test('three times in a row at most, and then counts as failed', () => {
    const startedAgo = (...seconds: number[]) => {
      let facts = factsWith(STOPPED)
      for (const ago of seconds) facts = { ...facts, ...afterStart(facts, name, NOW - ago * 1000) }
      return facts
    }
    expect(nextAction(startedAgo(5), NOW)).toBeUndefined()
    expect(nextAction(startedAgo(900, 20, 10), NOW)).toEqual({ type: 'start', name })
    expect(nextAction(startedAgo(30, 20, 10), NOW)).toBeUndefined()
    expect(conditionOf(startedAgo(30, 20, 10)).instances).toMatchObject([{ state: 'failed' }])
  })

  test('never if it belongs to no loan', () => {
    expect(actionWith({ ...STOPPED, record: EMPTY.record })).toBeUndefined()
  })

  test('once for each requested reboot', () => {
    const rebooted = { ...instance, boot: 1 }
    const requested = target({ instances: [{ ...rebooted, isStopped: false }] })
    expect(actionWith(requested)).toEqual({ type: 'reboot', instance: rebooted })
    expect(actionWith({ ...requested, record: { loan, instances: [rebooted], obsolete: [] } })).toBeUndefined()
  })

  test("not while a cluster user's ID belongs to an account of the machine", () => {
    const desired = { ...EMPTY, ...target({ ...NEW_WORKER, cluster: { name: 'lab', uids: [1000] } }) }
    expect(actionWith(desired)).toEqual({ type: 'survey', uids: [1000] })
    const surveyed = factsWith({ ...desired, surveyed: { survey, uids: [1000], at: NOW } })
    expect(nextAction(surveyed, NOW)).toBeUndefined()
    expect(conditionOf(surveyed)).toMatchObject({ state: 'failed', message: expect.stringContaining('user ID 1000') })
  })
})

describe('a failure', () => {
  test('to prepare is reported, and retried later', () => {
    const before = factsWith({ ...EMPTY, preparedAt: undefined })
    const facts = { ...before, ...afterFailure(before, { type: 'prepare' }, 'no mirror', NOW) }
    expect(conditionOf(facts)).toMatchObject({ state: 'failed', message: 'no mirror' })
    expect(nextAction(facts, NOW + 1000)).toBeUndefined()
    expect(nextAction(facts, NOW + 60_000)).toEqual({ type: 'prepare' })
  })

  test('to start is left to the cloud agent', () => {
    const before = factsWith(STOPPED)
    const facts = { ...before, ...afterFailure(before, { type: 'start', name }, 'no space', NOW) }
    expect(nextAction(facts, NOW)).toBeUndefined()
    expect(conditionOf(facts).instances).toEqual([{ ...instance, state: 'failed', error: 'no space' }])
  })
})

test('a worker that its cloud agent has stopped is stopped, and stays so', () => {
  const stopped = target({ instances: [{ ...instance, isStopped: true }] })
  expect(actionWith(stopped)).toEqual({ type: 'stop', name })
  expect(actionWith({ ...stopped, ...STOPPED })).toBeUndefined()
})

describe('beside another instance,', () => {
  const other = { ...instance, name: 'muster-tsrqponmlkjihgfedcba' }
  const record = { loan, instances: [other, instance], obsolete: [] }
  const local = [{ name: other.name, isRunning: true, isOutdated: false }]

  test('a worker is not stopped with it', () => {
    expect(actionWith(target({ instances: [{ ...other, isStopped: true }] }))).toBeUndefined()
  })

  test('the remains of an interrupted creation are deleted', () => {
    const instances = [{ ...other, isStopped: false }]
    expect(actionWith({ record, local, ...target({ instances }) })).toEqual({ type: 'delete', name })
  })

  test('a worker is created, but only with its user-data', () => {
    expect(actionWith({ record, local, ...target(NEW_WORKER) })).toMatchObject({ type: 'create', instance })
    expect(actionWith({ record, local })).toBeUndefined()
  })

  test('a worker is not rebooted twice', () => {
    const rebooted = { ...instance, boot: 1 }
    const instances = [other, rebooted].map((one) => ({ ...one, isStopped: false }))
    const both = [...local, ...factsWith().local]
    expect(
      actionWith({ record: { ...record, instances: [other, rebooted] }, local: both, ...target({ instances }) }),
    ).toBeUndefined()
  })
})

test('a machine is surveyed again and again, and its base image is renewed', () => {
  const later = NOW + 365 * 86_400_000
  expect(actionWith({}, later)).toEqual({ type: 'survey', uids: [] })
  expect(actionWith({ surveyed: { survey, uids: [], at: later } }, later)).toEqual({ type: 'prepare' })
})
