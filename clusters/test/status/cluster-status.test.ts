import { machineNameIn } from '@muster/protocol/network/machine-name.ts'
import { ClusterStatus } from '@muster/protocol/wire/clusters/cluster-status.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeployedCloud, Deployment, MachineReport } from '@muster/protocol/wire/clusters/deployments.ts'
import type { HostState } from '@muster/protocol/wire/clusters/own-machines.ts'
import type { Condition } from '@muster/protocol/wire/clusters/status.ts'
import { Value } from 'typebox/value'
import { describe, expect, test } from 'vitest'
import { findMachine } from '../../src/operations/drain-machines.ts'
import { findBrokenHead, findLastingRefusal } from '../../src/status/cause.ts'
import { clusterStatus, type StatusInput } from '../../src/status/cluster-status.ts'
import { explainCluster } from '../../src/status/explain-cluster.ts'
import { rolloutOf } from '../../src/status/rollout.ts'
import { formatNotices } from '../../src/status/warnings.ts'

const AT = '2026-01-31T12:00:00Z'
const LATER = '2026-01-31T12:00:10Z'
const DEFINITION: ClusterDefinition = {
  services: [
    { name: 'head', kind: 'singleton', context: 'head@2' },
    { name: 'worker', kind: 'scalable', dependsOn: ['head'] },
  ],
  clouds: [{ name: 'north' }, { name: 'south' }],
}

const machine = (service: string, slot: number, fields: Partial<MachineReport> = {}): MachineReport => ({
  name: machineNameIn(DEFINITION, { service, cloud: 'north', slot }),
  ...{ service, slot, generation: 1, since: AT, addresses: [], phase: 'joined' },
  ...fields,
})
const context = (state: 'applying' | 'configured' | 'partial' | 'failed', version = 2) => ({
  context: { name: 'head', version, state },
})
const head = (fields: Partial<MachineReport> = {}) => machine('head', 0, { ...context('configured'), ...fields })
const worker = (fields: Partial<MachineReport> = {}) => machine('worker', 1, fields)
const having = (type: Condition['type'], message = 'the details') => ({ conditions: [{ type, message, since: LATER }] })
const WORKERS = [machine('worker', 0), worker()]
const HEALTHY = [head(), ...WORKERS]

interface Scene extends Partial<Omit<StatusInput, 'deployment'>> {
  readonly north?: Partial<DeployedCloud>
  readonly south?: Partial<DeployedCloud>
  readonly deployment?: Partial<Deployment>
  /** Time since `LATER`. */
  readonly minutes?: number
}

/** The status of a cluster that should have a head and two workers in `north`. */
function statusOf(machines: readonly MachineReport[], { north, south, deployment, minutes = 0, ...rest }: Scene = {}) {
  const entry = { flavor: 'f', image: 'i', cloud: 'north' }
  const cloud = { isOnline: true, seenAt: LATER, revision: 3 }
  const status = clusterStatus({
    ...{ name: 'lab', definition: DEFINITION, createdAt: AT, now: Date.parse(LATER) + minutes * 60_000 },
    deployment: {
      ...{ revision: 3, state: 'running', changedAt: AT },
      machines: [
        { service: 'head', count: 1, ...entry },
        { service: 'worker', count: 2, ...entry },
      ],
      clouds: [
        { name: 'north', ...cloud, machines: [...machines], ...north },
        { name: 'south', ...cloud, machines: [], ...south },
      ],
      ...deployment,
    },
    ...rest,
  })
  expect(Value.Check(ClusterStatus, status)).toBe(true)
  return status
}

const commandsOf = ({ nextSteps }: Pick<ClusterStatus, 'nextSteps'>) =>
  nextSteps.flatMap(({ command }) => command ?? [])

test('a cluster is ready when all desired machines are', () => {
  expect(statusOf(HEALTHY)).toMatchObject({
    ...{ state: 'ready', reason: '3 machines ready', since: AT, nextSteps: [], isSettled: true },
    counts: { ready: 3 },
    services: [
      { service: 'head', cloud: 'north', desired: 1, counts: { ready: 1 } },
      { service: 'worker', cloud: 'north', desired: 2, counts: { ready: 2 } },
    ],
  })
})

test('nobody waits for the early worker, unlike for any other', () => {
  const statusWith = (isEarly: boolean) =>
    statusOf([head(), machine('worker', 0), worker({ ...having('context-outdated'), isEarly })])
  expect(statusWith(false).isSettled).toBe(false)
  expect(statusWith(true)).toMatchObject({ state: 'ready', isSettled: true })
  expect(statusWith(true).machines.at(-1)).toMatchObject({ state: 'starting', reason: 'waiting for the head' })
})

test('a machine without a context is not ready before its setup is applied', () => {
  const stateOf = (fields: Partial<MachineReport>) =>
    statusOf([head(), machine('worker', 0), worker(fields)]).machines.at(-1)?.state
  const setup = (state: 'applying' | 'configured') => ({ context: { name: 'cluster', version: 1, state } })
  expect([having('context-outdated'), setup('applying'), setup('configured')].map(stateOf)).toEqual([
    'starting',
    'starting',
    'ready',
  ])
})

test('neither a machine that refuses its definition nor its cluster is ready', () => {
  const message = "its agent (muster-agent 0.4.0) refuses the cluster's definition"
  const since = '2026-01-01T00:00:00Z'
  const refusing = head({ conditions: [{ type: 'context-outdated', message, since, refusesDefinition: true }] })
  const status = statusOf([refusing, machine('worker', 0), worker({})])
  expect(status.machines[0]).toMatchObject({ state: 'degraded', reason: message })
  expect(status).toMatchObject({ state: 'degraded', reason: expect.stringContaining(message) })
  expect(status.nextSteps[0]?.command).toBe('muster up')
  // It counts from the latest revision, which may be the fix.
  expect(Date.parse(status.since)).toBeGreaterThan(Date.parse(since))
})

test('only a stored context is shown with a version', () => {
  const definition: ClusterDefinition = { ...DEFINITION, services: [{ name: 'head', kind: 'singleton' }] }
  const reasonOf = (named: { readonly name: string; readonly id?: string }) =>
    statusOf([head({ context: { ...named, version: 1, state: 'configured' } })], { definition }).machines[0]?.reason
  expect([{ name: 'w.context' }, { name: 'w', id: 'ctx_w' }].map(reasonOf)).toEqual([
    'context w.context applied',
    'context w@1 applied',
  ])
})

describe('a machine', () => {
  const kept = (condition: NonNullable<MachineReport['condition']>) => ({ hasData: true, condition })
  test.each<[string, Partial<MachineReport>, string, string, string?]>([
    ['boots', { phase: 'booting' }, 'starting', 'starting', 'console'],
    ['applies its context', context('applying'), 'starting', 'starting', 'console'],
    ['still has the previous context', context('configured', 1), 'starting', 'starting', 'console'],
    ['failed the previous context', { ...context('failed'), ...having('context-outdated') }, 'starting', 'starting'],
    ['failed its context', context('failed'), 'failed', 'failed', 'console'],
    ['has only partly applied its context', context('partial'), 'degraded', 'degraded', 'console'],
    ['has not passed its probe yet', having('probe-pending'), 'starting', 'starting'],
    ['fails its probe', having('probe-failing'), 'degraded', 'degraded', 'console'],
    ['lacks its home', { ...context('partial'), ...having('storage-unavailable') }, 'degraded', 'degraded'],
    ['has a full home', having('storage-full'), 'degraded', 'degraded'],
    ['cannot take backups', having('backup-failing'), 'degraded', 'degraded', 'events'],
    ['does not respond', having('unreachable'), 'unreachable', 'unreachable', 'console'],
    ['was powered off', having('powered-off'), 'stopped', 'stopped'],
    ['cannot launch', { phase: 'pending', ...having('launch-failed') }, 'failed', 'failed'],
    ['never joins', { phase: 'pending', ...having('not-joining') }, 'failed', 'failed', 'events'],
    ['waits for quota', { phase: 'pending', ...having('launch-blocked') }, 'starting', 'degraded', 'events'],
    ['was drained', { maintenance: 'drained' }, 'draining', 'draining', 'resume'],
    ['has data and is silent', kept({ type: 'silent', since: LATER }), 'unreachable', 'unreachable', 'restart'],
    ['has data and an error', kept({ type: 'error', since: LATER }), 'failed', 'failed', 'restart'],
    ['is restarting', kept({ type: 'restarting', since: LATER }), 'starting', 'starting', 'console'],
    ['is powering off', kept({ type: 'stopping', stopReason: 'owner', since: LATER }), 'draining', 'draining'],
    ['was stopped', kept({ type: 'stopped', stopReason: 'owner', since: LATER }), 'stopped', 'stopped', 'start'],
  ])('that %s keeps its cluster from being ready', (_, fields, machineState, clusterState, verb) => {
    const status = statusOf([head(fields), ...WORKERS])
    expect([status.machines[0]?.state, status.state, status.counts.ready]).toEqual([machineState, clusterState, 2])
    expect(status.reason).toBe(`head-0: ${status.machines[0]?.reason}`)
    if (verb !== undefined)
      expect(commandsOf(status)[0]).toMatch(new RegExp(`^muster (cluster ${verb} lab$|machine ${verb} lab/head-0)`))
  })

  test('that reports its last backup is ready, and shows it', () => {
    const status = statusOf([head(having('backup-scheduled', 'backed up at noon')), ...WORKERS])
    expect([status.state, status.machines[0]?.reason]).toEqual(['ready', expect.stringMatching(/; backed up at noon$/)])
  })

  test.each(['dependency-unreachable', 'queue-unusable', 'unreachable'] as const)(
    'that is one of several workers and has the condition %s degrades the cluster',
    (type) => {
      const status = statusOf([head(), machine('worker', 0), worker(having(type, 'cannot reach head:6817'))])
      expect(status).toMatchObject({
        state: 'degraded',
        reason: 'worker-north-1: cannot reach head:6817',
        since: LATER,
      })
    },
  )

  test.each(['probe-pending', 'queue-pending'] as const)('is degraded if %s lasts too long', (type) => {
    const machines = [head(), machine('worker', 0), worker(having(type))]
    expect([statusOf(machines).machines.at(-1)?.state, statusOf(machines, { minutes: 5 }).state]).toEqual([
      'starting',
      'degraded',
    ])
  })

  test('that is drained or being removed leaves the cluster ready, but is not counted as ready', () => {
    const drained = statusOf([head(), machine('worker', 0), worker({ maintenance: 'drained' })])
    expect(drained).toMatchObject({ state: 'ready', reason: '2 machines ready, 1 draining', isSettled: true })
    for (const extra of [machine('worker', 2, { phase: 'draining' }), machine('worker', 2), machine('old', 0)]) {
      expect(statusOf([...HEALTHY, extra])).toMatchObject({ state: 'ready', isSettled: false })
    }
  })

  test('that is missing is reported once it is overdue', () => {
    const machines = [head(), worker()]
    expect(statusOf(machines)).toMatchObject({ state: 'ready', isSettled: false })
    expect(statusOf(machines, { minutes: 5 })).toMatchObject({
      state: 'degraded',
      reason: '1 machine of worker in north is missing',
    })
  })
})

describe('the cause', () => {
  const step = { name: 'script runcmd', exitCode: 22 }
  const message = 'context w failed at script runcmd with exit code 22'
  const failed = { context: { name: 'w', version: 1, state: 'partial', step } } as const
  const cause = { kind: 'failed-step', message, outputOf: 'worker-north-0' } as const
  const blocked: Partial<DeployedCloud> = {
    conditions: [{ type: 'workers-blocked', message: `workers cannot work (${message})`, since: LATER, cause }],
  }
  const refusal = { kind: 'refusal', message: 'it has expired', isPermanent: true } as const
  const rejected: Partial<DeployedCloud> = {
    hasGateway: true,
    conditions: [{ type: 'credential-rejected', message: 'rejected: it has expired', since: LATER, cause: refusal }],
    upkeep: { version: '0.3.0', warnings: [{ type: 'credential-expiring', message: 'soon' }] },
  }
  const reasonsOf = (status: ClusterStatus) => [status, ...status.otherProblems].map(({ reason }) => reason)

  test.each(['stopped', 'failing'] as const)('is a service that is %s, and not what follows from that', (state) => {
    const status = statusOf(
      [
        head({
          conditions: [...having('probe-failing').conditions, ...having('service-down', 'munge is down').conditions],
          repair: { service: { unit: 'munge.service', state }, wasRebooted: false, next: 'none' },
        }),
        machine('worker', 0),
        worker(having('dependency-unreachable', 'cannot reach head:6817')),
      ],
      { north: { conditions: [{ type: 'scaling-failed', message: 'squeue cannot read the queue', since: AT }] } },
    )
    expect(status).toMatchObject({
      state: 'degraded',
      reason: 'head-0: munge is down',
      cause: { kind: 'service-down' },
    })
    expect([status.cause?.outputOf, commandsOf(status)]).toEqual(['head-0', ['muster machine console lab/head-0']])
    expect(status.machines.at(-1)?.nextSteps).toEqual([{ text: expect.stringContaining('Repair head-0 first') }])
    expect([status.otherProblems, status.machines.at(-1)?.cause]).toEqual([[], status.cause])
  })

  test.each([
    ['stopped', 0, false],
    ['stopped', 1, true],
    ['failing', 1, false],
  ] as const)('is a service that has been %s for %i min, which ends a wait: %s', (state, minutes, isSettled) => {
    const repair = { service: { unit: 'munge.service', state }, wasRebooted: false, next: 'none' } as const
    expect(statusOf([head({ ...having('service-down'), repair }), ...WORKERS], { minutes }).isSettled).toBe(isSettled)
  })

  const definition: ClusterDefinition = {
    ...DEFINITION,
    services: DEFINITION.services
      .map((one) => (one.name === 'head' ? { ...one, demand: { source: 'slurm' } } : one))
      .toReversed(),
  }

  test("is an unreadable queue, which is the head's problem and is named once", () => {
    const unreadable = 'squeue cannot read the queue'
    const north: Partial<DeployedCloud> = { conditions: [{ type: 'scaling-failed', message: unreadable, since: AT }] }
    const machines = [head(), machine('worker', 0), worker(having('queue-unusable', unreadable))]
    const scene = { definition, north, south: north }
    const status = statusOf(machines, scene)
    expect([status.state, reasonsOf(status)]).toEqual(['degraded', [`head-0: ${unreadable}`]])
    expect(commandsOf(status)).toEqual(['muster machine console lab/head-0'])
    expect(status.machines.map((one) => one.cause?.kind)).toEqual(['queue-unreadable', undefined, 'queue-unreadable'])
    expect(findBrokenHead(definition, status)?.name).toBe('head-0')
    expect(findBrokenHead(definition, statusOf(HEALTHY, { definition, south: north }))).toBeUndefined()
    const isSettledAfter = (changedAt: string) =>
      statusOf(machines, { ...scene, minutes: 6, deployment: { changedAt } }).isSettled
    expect([status.isSettled, isSettledAfter(AT), isSettledAfter('2026-01-31T12:05:00Z')]).toEqual([false, true, false])
  })

  test('of a worker that was drained in Slurm comes with the command that resumes it', () => {
    const status = statusOf([head(), machine('worker', 0), worker(having('queue-cordoned'))], { definition })
    expect(status.machines.at(-1)?.nextSteps[0]?.text).toContain('scontrol update NodeName=worker-north-1 State=RESUME')
  })

  test.each<[string, MachineReport['condition']]>([
    ['sleeps', { type: 'stopped', stopReason: 'asleep', since: AT }],
    ['should wake up', { type: 'restarting', message: 'it has expired', since: AT }],
  ])('is a rejected credential, once, while the cluster %s', (_, condition) => {
    const status = statusOf([head({ hasData: true, ...(condition && { condition }) })], { north: rejected })
    expect(status).toMatchObject({ state: 'failed', isSettled: true, warnings: [] })
    expect([reasonsOf(status), commandsOf(status)]).toEqual([['north: rejected: it has expired'], ['muster up']])
    expect(status.machines.flatMap(commandsOf).join()).not.toContain('--delete-data')
  })

  test('is a rejected credential even if something worse is known, unless its cloud is not in use', () => {
    const machines = [head(having('unreachable')), ...WORKERS]
    expect(statusOf(machines, { north: rejected })).toMatchObject({ state: 'unreachable', cause: refusal })
    expect(reasonsOf(statusOf(machines, { south: rejected }))).toEqual([
      'head-0: the details',
      'south: rejected: it has expired',
    ])
  })

  test("is the cloud's refusal, then a failed step, and only then silence", () => {
    const status = statusOf([
      head(),
      machine('worker', 0, having('unreachable', 'silent')),
      machine('worker', 1, failed),
      machine('worker', 2, { phase: 'pending', ...having('launch-refused', 'quota') }),
    ])
    expect(reasonsOf(status)).toEqual([
      'worker-north-2: waiting to launch: quota',
      `worker-north-1: ${message}`,
      'worker-north-0: silent',
    ])
  })

  test.each(['dependency-unreachable', 'network-unavailable', 'storage-unavailable'] as const)(
    'of %s is a step, unless that step needs the cluster itself',
    (type) => {
      const reasonWith = (change: Partial<NonNullable<MachineReport['context']>>) =>
        statusOf([head(), worker({ context: { ...failed.context, ...change }, ...having(type) })]).machines[1]?.reason
      expect(reasonWith({})).toBe(message)
      expect(reasonWith({ state: 'applying' })).toBe('applying context w: still at script runcmd')
      expect(reasonWith({ step: { name: 'mount /home', needsCluster: true } })).toBe('the details')
    },
  )

  test('of silence may be the step that was running', () => {
    const status = statusOf([head({ ...context('applying'), ...having('unreachable', 'it is silent') })])
    expect(status).toMatchObject({ state: 'unreachable', reason: expect.stringMatching(/applying.*now it is silent/) })
  })

  test("of a worker's lost connection is the step that its head is at", () => {
    const status = statusOf([head(context('applying')), worker(having('dependency-unreachable'))])
    expect([status.state, reasonsOf(status)]).toEqual(['starting', ['head-0: applying context head']])
  })

  test('is named once for all workers, and stays when they are gone', () => {
    const waiting = machine('worker', 2, { phase: 'pending', ...having('launch-blocked', `suspended (${message})`) })
    for (const workers of [[machine('worker', 0, failed), worker(failed), waiting], [waiting], []]) {
      const status = statusOf([head(), ...workers], { north: blocked })
      expect(reasonsOf(status)).toEqual([`north: workers cannot work (${message})`])
      expect(commandsOf(status)).toEqual(['muster machine console lab/worker-north-0'])
    }
  })

  test('ends a wait at once only if no retry can help', () => {
    const isSettled = (isPermanent: boolean) =>
      statusOf([head({ context: { ...context('partial').context, step: { isPermanent } } })]).isSettled
    expect([isSettled(true), isSettled(false)]).toEqual([true, false])
  })

  test('ends the wait of a job only if no worker is left, and no other cloud could provide one', () => {
    const definition = { ...DEFINITION, clouds: [{ name: 'north' }] }
    const alone = statusOf([head()], { north: rejected })
    const notices = formatNotices(alone, Date.parse(LATER), findLastingRefusal(definition, alone))
    expect(notices).toEqual([expect.stringMatching(/^No worker can start: north: rejected.*Run: muster up$/)])
    expect(findLastingRefusal(DEFINITION, alone)).toBeUndefined()
    expect(findLastingRefusal(definition, statusOf(HEALTHY, { north: rejected }))).toBeUndefined()
    expect(findLastingRefusal(definition, statusOf([head()], { north: blocked }))).toBeUndefined()
  })

  test.each<Partial<MachineReport>>([{ phase: 'booting' }, having('unreachable')])(
    'is looked for in the dashboard of a cloud without consoles: %j',
    (fields) => {
      const status = statusOf([head({ ...fields, instance: 'vm-7' })], { north: { hasConsoles: false } })
      expect(commandsOf(status).join()).not.toContain('console')
      expect(status.nextSteps[0]?.text).toMatch(/its console in the dashboard of north, where its ID is vm-7\.$/)
    },
  )
})

describe('waiting is over', () => {
  test('when a context is still partly applied after the time for a few retries', () => {
    const machines = [head({ ...context('partial'), ...having('context-failed') })]
    expect([1, 5].map((minutes) => statusOf(machines, { minutes }).isSettled)).toEqual([false, true])
  })

  test('when a context fails, although the machines that depend on it never launch', () => {
    expect(statusOf([head(context('failed'))])).toMatchObject({ state: 'failed', isSettled: true })
  })

  test.each([
    ['launch-failed', true],
    ['not-joining', true],
    ['launch-blocked', false],
  ] as const)('when a launch has the condition %s: %s', (type, isSettled) => {
    expect(statusOf([head({ phase: 'pending', ...having(type) })]).isSettled).toBe(isSettled)
  })

  test('when a probe has failed for minutes', () => {
    const machines = [head(having('probe-failing'))]
    expect([statusOf(machines).isSettled, statusOf(machines, { minutes: 5 }).isSettled]).toEqual([false, true])
  })

  test("when the cloud's owner refuses what the cluster needs", () => {
    const north: Partial<DeployedCloud> = { conditions: [{ type: 'refused', message: 'no such image', since: LATER }] }
    const status = statusOf([head({ phase: 'pending', ...having('launch-blocked') })], { north })
    expect(status).toMatchObject({ state: 'failed', reason: 'north: no such image', isSettled: true })
  })

  test('but not while the revision that may fix a failure is on its way', () => {
    expect(statusOf([head(context('failed'))], { north: { revision: 2 } }).isSettled).toBe(false)
  })
})

describe('a cloud', () => {
  test('whose agent is offline has no ready machines', () => {
    const status = statusOf(HEALTHY, { north: { isOnline: false } })
    expect(status).toMatchObject({ state: 'unreachable', since: LATER, otherProblems: [] })
    expect(status.counts).toEqual({ unreachable: 3 })
    expect(status.machines[0]?.reason).toBe('the agent of north is offline; last known state: ready')
    expect(commandsOf(status)).toEqual(['muster-cloud-agent doctor', 'muster machine replace lab/head --old-is-gone'])
  })

  test('whose gateway is offline names a command that its owner has', () => {
    expect(commandsOf(statusOf(HEALTHY, { north: { isOnline: false, hasGateway: true } }))[0]).toBe('muster up')
  })

  test('without machines is mentioned when it is offline, but changes nothing', () => {
    expect(statusOf(HEALTHY, { south: { isOnline: false, revision: 1 } })).toMatchObject({
      ...{ state: 'ready', isSettled: true },
      otherProblems: [{ reason: expect.stringContaining('the agent of south is offline') }],
    })
  })

  test('that has not picked up the revision keeps the cluster from being ready', () => {
    const north = { revision: 2 }
    expect(statusOf(HEALTHY, { north })).toMatchObject({ state: 'starting', isSettled: false })
    expect(statusOf(HEALTHY, { north, minutes: 2 })).toMatchObject({
      state: 'degraded',
      reason: 'the agent of north has not picked up revision 3 yet',
    })
  })

  test('that rejects the revision fails the cluster, but an earlier rejection does not', () => {
    const rejecting = (revision: number) =>
      statusOf(HEALTHY, { north: { revision: 1, problem: `Revision ${revision} was rejected: it is not signed` } })
    expect(rejecting(3)).toMatchObject({
      state: 'failed',
      reason: expect.stringContaining('not signed'),
      isSettled: true,
    })
    expect(rejecting(2)).toMatchObject({ state: 'starting', isSettled: false })
  })

  test.each<[string, Partial<DeployedCloud>]>([
    ['a problem', { problem: 'the cause' }],
    ['no more workers', { conditions: [{ type: 'workers-blocked', message: 'the cause', since: AT }] }],
    ['a spent budget', { needed: [{ service: 'worker', count: 2, why: [], blockedReason: 'the cause' }] }],
  ])('with %s degrades the cluster', (_, north) => {
    const status = statusOf(HEALTHY, { north, minutes: 5 })
    expect(status).toMatchObject({ state: 'degraded', reason: 'north: the cause', isSettled: true })
    expect(status.nextSteps).not.toEqual([])
  })

  test('that rejects a replayed revision says so', () => {
    const problem = 'Revision 1 was rejected: it is older than revision 3'
    expect(statusOf(HEALTHY, { north: { problem } })).toMatchObject({ state: 'degraded', reason: `north: ${problem}` })
  })

  test('needs its per-cloud services only while it is open', () => {
    const definition = { ...DEFINITION, services: [{ name: 'proxy', kind: 'per-cloud', count: 2 } as const] }
    const deployment = { machines: [{ service: 'proxy', cloud: 'south', count: 0, flavor: 'f', image: 'i' }] }
    const desired = (state: 'closed' | 'open') =>
      statusOf([], {
        definition,
        deployment,
        south: { phase: { state, since: 0, failures: 0, why: '' } },
      }).services.map((entry) => entry.desired)
    expect([desired('closed'), desired('open')]).toEqual([[], [2]])
  })
})

test('a paused cluster says so, and is degraded if that keeps machines from launching', () => {
  const deployment = { isPaused: true }
  const complete = statusOf(HEALTHY, { deployment })
  const incomplete = statusOf([head(), machine('worker', 0), worker({ phase: 'pending' })], { deployment })
  expect([complete.state, incomplete.state, incomplete.isSettled]).toEqual(['ready', 'degraded', true])
  for (const status of [complete, incomplete]) {
    expect([status.reason, commandsOf(status)]).toEqual([
      expect.stringContaining('paused'),
      ['muster cluster resume lab'],
    ])
  }
})

describe('a cluster that is being deleted', () => {
  const ending = { deployment: { state: 'ending' }, south: { ending: 'gone' } } as const
  const north = { ending: 'waiting' } as const

  test('counts its remaining machines', () => {
    expect(statusOf(WORKERS, { ...ending, north })).toMatchObject({
      ...{ state: 'deleting', reason: '2 machines left', counts: { deleting: 2 }, isSettled: false },
      services: [{ desired: 0 }],
    })
  })

  test('shows why the cloud refuses, and fails if that lasts', () => {
    const machines = [worker({ phase: 'deleting', ...having('delete-failing', 'it is locked') })]
    const reason = 'worker-north-1: it is locked'
    expect(statusOf(machines, { ...ending, north })).toMatchObject({ state: 'deleting', reason })
    expect(statusOf(machines, { ...ending, north, minutes: 180 })).toMatchObject({
      state: 'failed',
      reason,
      since: LATER,
    })
  })

  test('offers to stop waiting for an offline agent, and then remembers the abandoned machines', () => {
    const offline = statusOf(WORKERS, { ...ending, north: { ...north, isOnline: false } })
    expect(commandsOf(offline)).toContain('muster down lab --forget north')
    const ended = statusOf(WORKERS, { deployment: { state: 'ended' }, north: { ending: 'written-off' } })
    expect(ended).toMatchObject({ state: 'stopped', reason: expect.stringContaining('may still be running in north') })
  })
})

test.each(['expired', 'removed'] as const)(
  'an ending cluster whose head is kept as %s is stopped, not deleting',
  (stopReason) => {
    const kept = head({ hasData: true, condition: { type: 'stopped', since: LATER, stopReason } })
    const status = statusOf([kept], { deployment: { state: 'ending' } })
    expect([status.state, commandsOf(status)]).toEqual(['stopped', [expect.stringMatching(/down lab --delete-data$/)]])
    expect(status.otherProblems).toEqual([])
  },
)

test('a head that keeps its old image is degraded', () => {
  const status = statusOf([head({ hasData: true, isOutdated: true }), ...WORKERS])
  expect([status.state, commandsOf(status)]).toEqual(['degraded', [expect.stringMatching(/replace.* --delete-data$/)]])
})

test('the commands for a machine that was replaced name its generation, because its successor has its name', () => {
  const condition = { type: 'stopped', stopReason: 'removed', since: AT } as const
  const old = head({ hasData: true, condition })
  const { machines } = statusOf([head({ generation: 2 }), ...WORKERS], { south: { machines: [old] } })
  expect(machines.flatMap(({ nextSteps }) => nextSteps.flatMap(({ command }) => command ?? []))).toEqual([
    'muster machine replace lab/head-0:1 --delete-data',
  ])
})

test.each(['dependency-unreachable', 'queue-unusable', 'network-unavailable'] as const)(
  'a worker with %s is told to wait only while its head is off or being replaced',
  (type) => {
    const adviceWith = (...heads: readonly MachineReport[]) =>
      statusOf([...heads, worker(having(type))])
        .machines.at(-1)
        ?.nextSteps.map(({ text }) => text)
    const wait = [expect.stringContaining('Wait for head')]
    expect(adviceWith(head(having('powered-off')))).toEqual(wait)
    expect(adviceWith(head({ phase: 'booting' }))).toEqual(wait)
    expect(adviceWith()).toEqual(wait)
    expect(adviceWith(head())).not.toEqual(wait)
  },
)

test('a sleeping cluster has no problem, whatever its head reported as it shut down', () => {
  const north: Partial<DeployedCloud> = {
    needed: [{ service: 'worker', count: 0, why: [] }],
    conditions: [{ type: 'scaling-failed', message: 'squeue has failed', since: AT }],
  }
  const status = statusOf([head({ condition: { type: 'stopped', stopReason: 'asleep', since: AT } })], { north })
  expect(status).toMatchObject({ state: 'asleep', isSettled: true, otherProblems: [], counts: { asleep: 1 } })
})

test('warnings leave a cluster ready, and name the command that helps', () => {
  const old = { upkeep: { version: '0.2.0', warnings: [] } }
  const status = statusOf(
    [
      head({ upkeep: { version: '0.3.0', warnings: [{ type: 'reboot-pending', message: 'pending' }] } }),
      machine('worker', 0, old),
      worker(old),
    ],
    {
      north: {
        hasGateway: true,
        upkeep: { version: '0.3.0', warnings: [{ type: 'credential-expiring', message: 'soon' }] },
      },
    },
  )
  expect(status.state).toBe('ready')
  expect(status.warnings.map(({ message, nextStep }) => [message, nextStep.command])).toEqual([
    ['the gateway of north: soon', 'muster up'],
    ['head-0: pending', 'muster machine restart lab/head-0'],
    ['worker-north-0 and 1 more: it still runs Muster 0.2.0', 'muster up'],
  ])
  expect(formatNotices(status, Date.parse(LATER))).toEqual([expect.any(String), 'head-0: pending.', expect.any(String)])
})

test('a head that has fallen asleep no longer needs its reboot', () => {
  const sleeping = head({
    condition: { type: 'stopped', stopReason: 'asleep', since: AT },
    upkeep: { version: '0.3.0', warnings: [{ type: 'reboot-pending', message: 'pending' }] },
  })
  expect(statusOf([sleeping]).warnings).toEqual([])
})

test('a worker gets time to reconnect to a restarted head, before the firewall is blamed or a notice is shown', () => {
  const since = '2026-01-31T13:00:10Z'
  const adviceAt = (minutes: number, fields: Partial<MachineReport>) => {
    const status = statusOf([head(fields), machine('worker', 0), worker(having('dependency-unreachable'))], { minutes })
    return [status.nextSteps[0]?.text, formatNotices(status, Date.parse(LATER) + minutes * 60_000).length]
  }
  expect(adviceAt(61, { condition: { type: 'restarting', since } })).toEqual([
    expect.stringContaining('Wait for head'),
    0,
  ])
  expect(adviceAt(61, { changedAt: since })).toEqual([expect.stringContaining('reconnect'), 0])
  expect(adviceAt(63, { changedAt: since })).toEqual([expect.stringContaining('firewalls'), 1])
})

test.each<[Partial<MachineReport>, string]>([
  [
    { repair: { service: { unit: 'a.service', state: 'failing' }, wasRebooted: false, next: 'reboot' } },
    'If this lasts, Muster restarts a.service and then reboots the machine.',
  ],
  [
    { repair: { wasRebooted: true, next: 'replace' }, occupancy: 'job' },
    'Muster has rebooted the machine. If this lasts, Muster replaces the machine, but not while it has a job.',
  ],
])('the status announces the repair %j', (fields, text) => {
  const status = statusOf([head(), machine('worker', 0), worker({ ...having('probe-failing'), ...fields })])
  expect(status.nextSteps[0]).toEqual({ text })
})

describe('a cluster with a queue', () => {
  const withMin = (min: number): ClusterDefinition => ({
    ...DEFINITION,
    services: [
      { name: 'head', kind: 'singleton', demand: { source: 'slurm' } },
      { name: 'worker', kind: 'scalable', min },
    ],
  })
  const definition = withMin(0)

  test('is ready, but not settled, while workers above its minimum start', () => {
    const machines = [head(), worker({ phase: 'booting' })]
    expect(statusOf(machines, { definition })).toMatchObject({
      state: 'ready',
      reason: '1 machine ready, 1 starting',
      isSettled: false,
    })
    expect(statusOf(machines, { definition: withMin(1) }).state).toBe('starting')
    expect(statusOf([head({ phase: 'booting' }), ...WORKERS], { definition }).state).toBe('starting')
  })

  test('has the jobs and the load of a worker only while they are current', () => {
    const jobs = { count: 1, ids: ['41'] }
    const queue = { jobs: { pending: 0 }, workers: [{ service: 'worker', busy: [1], jobs: [{ slot: 1, ...jobs }] }] }
    const details = { flavor: 'large', load: 3.5 }
    const shown = (north: Partial<DeployedCloud>, first = head()) =>
      statusOf([first, worker({ details })], { definition, north }).machines[1]?.details
    expect(shown({ queue })).toEqual({ ...details, jobs })
    expect(shown({ queue: { ...queue, staleSince: AT } })).toEqual(details)
    expect(shown({ queue }, head({ condition: { type: 'error', since: AT } }))).toEqual(details)
    expect(shown({ queue, isOnline: false })).toEqual({ flavor: 'large' })
  })

  test('is not explained with what its head reported before it went to sleep', () => {
    const needed = [{ service: 'worker', count: 0, why: ['the queue is not responding', 'no workers are added'] }]
    const machines = [head({ condition: { type: 'stopped', stopReason: 'asleep', since: AT } })]
    const north = { name: 'north', isOnline: true, machines, needed }
    const deployment: Deployment = {
      revision: 3,
      state: 'running',
      definitionVersion: 1,
      changedAt: AT,
      machines: [],
      clouds: [north],
    }
    const [, workers] = explainCluster(definition, deployment, statusOf(machines, { definition, north }))
    expect(workers).toMatchObject({ why: ['The cluster is asleep.'], obstacles: [] })
  })
})

describe('own machines', () => {
  const capacity = { cpus: 32, memoryMiB: 64_000, diskGiB: 100, architecture: 'x86_64' } as const
  const definition = {
    ...DEFINITION,
    clouds: [{ name: 'north' }, { name: 'own', machines: [{ name: 'ws1', slot: 0, key: 'k' }] }],
  }
  const ownWorker = (fields: Partial<MachineReport> = {}) => machine('worker', 0, { name: 'worker-own-0', ...fields })
  const ownCloud = (state: HostState, machines: MachineReport[], message?: string) => {
    const host = { name: 'ws1', slot: 0, state, since: LATER, capacity, ...(message && { message }) }
    return { name: 'own', isOnline: true, revision: 3, machines, hosts: [host] }
  }
  const statusWith = (south: Partial<DeployedCloud>, minutes = 60) => statusOf(HEALTHY, { definition, south, minutes })

  test('a worker has the name and the size of its machine', () => {
    const cloud = ownCloud('online', [ownWorker()])
    const status = statusWith(cloud)
    expect(status).toMatchObject({ state: 'ready', isSettled: true, hosts: [{ name: 'ws1', worker: 'worker-own-0' }] })
    expect(status.machines.find(({ host }) => host === 'ws1')?.details?.size?.cpus).toBe(32)
    expect(findMachine({ clouds: [{ ...cloud, machines: [head(), ownWorker()] }] }, 'ws1').machine.name).toBe(
      'worker-own-0',
    )
  })

  test.each(['offline', 'paused', 'left'] as const)(
    'one that is %s is no problem, and nothing waits for it',
    (state) => {
      for (const machines of [[], [ownWorker(having('unreachable'))]]) {
        const status = statusWith(ownCloud(state, machines))
        expect(status).toMatchObject({ state: 'ready', isSettled: true, otherProblems: [], hosts: [{ state }] })
        expect(status.reason).toContain(`1 own machine ${state}`)
        expect(rolloutOf({ clouds: [ownCloud(state, machines)] }, 3)).toMatchObject(
          machines.map(() => ({ state: 'deferred' })),
        )
      }
      expect(() => findMachine({ clouds: [ownCloud(state, [])] }, 'ws1')).toThrow(`${state}, so it has no worker`)
    },
  )

  test('a silent worker is a problem only once its machine could have been reported as offline', () => {
    const cloud = ownCloud('online', [ownWorker(having('unreachable'))])
    expect([statusWith(cloud, 0.5).state, statusWith(cloud, 1).state]).toEqual(['ready', 'degraded'])
  })

  test('one that is about to get a worker is waited for', () => {
    expect(statusWith(ownCloud('preparing', []))).toMatchObject({ state: 'ready', isSettled: false })
    expect(statusWith(ownCloud('online', []), 0)).toMatchObject({ state: 'ready', isSettled: false })
  })

  test('one that has failed shows its message', () => {
    const status = statusWith(ownCloud('failed', [], 'its disk is full'))
    expect(status).toMatchObject({ state: 'degraded', reason: 'ws1: its disk is full', isSettled: true })
    expect(commandsOf(status)).toContain('muster machine delete lab/ws1')
  })

  test('their state is unknown while their agent is offline', () => {
    expect(statusWith({ ...ownCloud('online', []), isOnline: false }).hosts).toMatchObject([
      { state: 'unknown', capacity },
    ])
  })
})
