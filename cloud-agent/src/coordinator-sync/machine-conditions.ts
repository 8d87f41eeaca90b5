import { formatStep, formatUnitProblem } from '@muster/clusters/status/cause.ts'
import { hasProbe } from '@muster/clusters/status/machine-status.ts'
import type { Endpoint, Mesh } from '@muster/mesh/mesh.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Condition } from '@muster/protocol/wire/clusters/status.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Assignments } from '../assignments/assignments.ts'
import type { Bootstrap } from '../bootstrap/bootstrap.ts'
import { formatDeleteFailure, isDeleteFailing } from '../events/instance-events.ts'
import { type Backoff, backoffOf } from '../lifecycle/backoffs.ts'
import type { CloudLimits } from '../lifecycle/cloud-limits.ts'
import type { InstanceRecord } from '../lifecycle/instance-record.ts'
import type { AgentState } from '../lifecycle/state-types.ts'
import { toLaunchKey, type Usage } from '../lifecycle/usage.ts'
import { whyPending, withFallback } from '../lifecycle/why-pending.ts'
import type { Observation } from './first-seen.ts'

/** What the conditions of one cluster's machines follow from. */
export interface ConditionInputs {
  readonly state: Pick<AgentState, 'alarm' | 'backoffs' | 'unreachableSince'>
  /** Usage of the whole cloud. */
  readonly usage: Usage
  readonly limits: CloudLimits
  readonly services: readonly ClusterService[]
  /** Undefined if the cluster's mesh node is not running. */
  readonly mesh: Pick<Mesh, 'members' | 'resolve'> | undefined
  readonly assignments: Pick<Assignments, 'statusOf' | 'isOutdated'>
  /** Undefined if the agent does not serve the VM agent. */
  readonly bootstrap?: Pick<Bootstrap, 'errorOf'> | undefined
  readonly observation: Observation
  /** Epoch milliseconds. */
  readonly now: number
}

/** Launch errors that retrying does not fix. */
const PERMANENT_ERRORS: ReadonlySet<Backoff['code']> = new Set(['invalid', 'auth', 'denied'])

/** Returns a function that lists what keeps a machine of one cluster from being ready. */
export function machineConditions(inputs: ConditionInputs): (record: InstanceRecord) => readonly Condition[] {
  const { state, usage, services, mesh, assignments, observation, now } = inputs
  const reachable = new Set(
    mesh?.members().flatMap(({ peer, status }) => (status === 'alive' || status === 'suspect' ? peer : [])),
  )
  const refusing = new Map(mesh?.members().flatMap((one) => (one.refusesDefinition ? [[one.peer, one.program]] : [])))
  const healthByService = new Map(
    services
      .filter(hasProbe)
      .map(({ name }) => [name, new Map(mesh?.resolve(name).map(({ owner, health }) => [owner, health]))]),
  )
  const limits = withoutRateLimits(inputs.limits)

  const condition = (record: InstanceRecord, type: Condition['type'], message: string, since?: number): Condition => ({
    type,
    message,
    since: isoTime(since ?? observation.since(`${record.name} ${type}`)),
  })

  const ofPending = (record: InstanceRecord): readonly Condition[] => {
    const reason = whyPending(state, usage, record, { limits, now })
    if (reason === undefined) return []
    const launchKey = toLaunchKey(withFallback(record, state.backoffs, usage, { limits, now }))
    const backoff = backoffOf(state.backoffs, launchKey, usage.inFlightScopes, now)
    if (backoff === undefined) return [condition(record, 'launch-blocked', reason, record.since)]
    if (backoff.code === 'not-joined') {
      const error = inputs.bootstrap?.errorOf(record)
      const message = error === undefined ? backoff.message : `the previous machine never joined (${error})`
      return [condition(record, 'not-joining', message, backoff.since)]
    }
    const passing = backoff.code === 'not-admitted' ? 'launch-blocked' : 'launch-refused'
    return [condition(record, PERMANENT_ERRORS.has(backoff.code) ? 'launch-failed' : passing, reason, backoff.since)]
  }

  const ofBooting = (record: InstanceRecord): readonly Condition[] => {
    const error = inputs.bootstrap?.errorOf(record)
    return error === undefined ? [] : [condition(record, 'install-failed', error)]
  }

  const ofContext = (record: InstanceRecord): readonly Condition[] => {
    if (assignments.isOutdated(record)) {
      return [condition(record, 'context-outdated', 'it has not received the latest deployment yet')]
    }
    const { context } = assignments.statusOf(record.name) ?? {}
    if (context?.state !== 'failed' && context?.state !== 'partial') return []
    return [condition(record, 'context-failed', formatStep(context))]
  }

  const ofServices = (record: InstanceRecord): readonly Condition[] => {
    const { unitProblem } = assignments.statusOf(record.name) ?? {}
    return unitProblem === undefined ? [] : [condition(record, 'service-down', formatUnitProblem(unitProblem))]
  }

  const ofProbe = (record: InstanceRecord, health: Endpoint['health'] | undefined): readonly Condition[] => {
    // While a context is being applied, its service may be down.
    if (assignments.statusOf(record.name)?.context?.state === 'applying') return []
    const passedKey = `${record.name} passed`
    const hasPassed = health === 'passing' || (observation.wasSeen(passedKey) ?? true)
    if (hasPassed) observation.since(passedKey)
    if (health === 'passing') return []
    const { provides = [] } = services.find(({ name }) => name === record.slot.service) ?? {}
    const ports = provides.flatMap(({ port, probe }) => (probe === undefined ? [] : port)).join(' or ')
    return hasPassed && health === 'failing'
      ? [condition(record, 'probe-failing', `its service is failing its probe on port ${ports}`)]
      : [condition(record, 'probe-pending', `its service has not passed its probe on port ${ports} yet`)]
  }

  return (record) => {
    const { name, phase, peer = '', stoppedSince, slot } = record
    if (phase === 'pending') return ofPending(record)
    if (isDeleteFailing(record, now))
      return [condition(record, 'delete-failing', formatDeleteFailure(record), record.since)]
    if (stoppedSince !== undefined && phase !== 'deleting') {
      return [condition(record, 'powered-off', 'the cloud reports that it is powered off', stoppedSince)]
    }
    if (phase === 'booting') return ofBooting(record)
    if (phase !== 'joined') return []
    if (state.unreachableSince.has(name) || !reachable.has(peer)) {
      return [condition(record, 'unreachable', 'it does not respond to its cloud agent')]
    }
    if (refusing.has(peer)) {
      const message = `its agent (${printable(refusing.get(peer) ?? 'version unknown')}) refuses the cluster's definition`
      return [{ ...condition(record, 'context-outdated', message), refusesDefinition: true }]
    }
    const health = healthByService.get(slot.service)
    const probe = health?.get(peer) ?? assignments.statusOf(name)?.health?.probe
    return [...ofContext(record), ...ofServices(record), ...(health === undefined ? [] : ofProbe(record, probe))]
  }
}

/** A launch that only waits for its turn is not blocked. Neither is one that waits for a volume, which reports its own problems. */
function withoutRateLimits(limits: CloudLimits): CloudLimits {
  return {
    ...limits,
    launchesPerMinute: undefined,
    awaitedVolumeOf: () => undefined,
    maxConcurrentRequests: Number.POSITIVE_INFINITY,
    userOf(cluster) {
      const user = limits.userOf(cluster)
      return { ...user, allowance: user.allowance && { ...user.allowance, launchesPerMinute: undefined } }
    },
  }
}
