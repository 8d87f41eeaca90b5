import type { CloudAccount, Instance } from '../cloud/cloud.ts'
import { clusterTag } from '../cloud/instance-name.ts'
import { adoptMachines, type Orphans } from './adoption.ts'
import { checkAccount, withDuplicateAgent } from './alarms.ts'
import { applyUpdates } from './apply-updates.ts'
import { type Backoffs, clearClusterBackoffs, clearOperatorBackoffs } from './backoffs.ts'
import { addIdleTime, type CostsByCluster } from './costs.ts'
import { type DesiredState, type DiffInputs, diffDesiredState } from './diff-desired-state.ts'
import { reconcileWithList } from './garbage-collection.ts'
import type { InstanceRecord } from './instance-record.ts'
import { type CloudLimits, hasSpendingLimit, whyOverSpendingLimit } from './limits.ts'
import { applySilenceReport, isLost, type Silence, type SilenceReport } from './liveness.ts'
import type { SpendingByAccount } from './monthly-spending.ts'
import type { RecordEffect, RecordRules, RecordUpdate } from './next-record.ts'
import { preemptWorkers } from './preemption.ts'
import { usageOf, withLaunch } from './usage.ts'
import { whyPending, withSpotFallback } from './why-pending.ts'

/** The agent's state for its cloud account. Everything except `silent` is persisted in the journal. */
export interface AgentState {
  /** Instance records by name. A record is removed when it reaches `gone`. */
  readonly records: ReadonlyMap<string, InstanceRecord>
  /** The highest generation that each slot has had, by `slotKey`. It never decreases. */
  readonly generations: ReadonlyMap<string, number>
  /** Tags of the clusters that this agent manages or has terminated. Only their instances are garbage-collected. */
  readonly deployed: ReadonlySet<string>
  /** Instances without a record, by cluster tag. Undefined until the first list. */
  readonly orphans: Orphans | undefined
  /** Machines that are unreachable in their mesh. Not persisted, so the timers restart with the agent. */
  readonly silent: Silence
  readonly backoffs: Backoffs
  readonly spending: SpendingByAccount
  readonly costs: CostsByCluster
  /** The account that the instances were created in. Undefined until the first lookup. */
  readonly account: CloudAccount | undefined
  readonly alarm: Alarm | undefined
}

/**
 * A safety stop: while it is set, the agent launches nothing and replaces nothing on its own.
 * - `many-missing`: so many instances vanished from the list at once that the list is probably wrong
 * - `many-silent`: so many members became unreachable at once that this agent is probably partitioned
 * - `other-account`: the credentials now belong to a different account
 * - `other-agent`: another agent is using the same key
 */
export interface Alarm {
  readonly reason: 'many-missing' | 'many-silent' | 'other-account' | 'other-agent'
  readonly since: number
}

/** The state of a new agent. */
export const EMPTY_STATE: AgentState = {
  records: new Map(),
  generations: new Map(),
  deployed: new Set(),
  orphans: undefined,
  silent: new Map(),
  backoffs: new Map(),
  spending: new Map(),
  costs: new Map(),
  account: undefined,
  alarm: undefined,
}

/** The records of one cluster, including terminating ones. */
export function recordsOf({ records }: Pick<AgentState, 'records'>, cluster: string): readonly InstanceRecord[] {
  return [...records.values()].filter((record) => record.cluster === cluster)
}

/** The events that drive the agent's state. */
export type StateEvent =
  | { readonly type: 'record'; readonly update: RecordUpdate }
  /** The result of a full instance listing. */
  | { readonly type: 'listed'; readonly instances: readonly Instance[] }
  | { readonly type: 'account'; readonly account: CloudAccount }
  /** Whether another agent is using this agent's key, according to the coordinator's latest response. */
  | { readonly type: 'duplicate-agent'; readonly isPresent: boolean }
  /** A cluster's desired state and readiness. Sent whenever either changes. */
  | { readonly type: 'desired-state'; readonly desired: DesiredState; readonly readiness: Pick<DiffInputs, 'isReady'> }
  /** The cluster has a new definition or deployment. */
  | { readonly type: 'deployed'; readonly cluster: string }
  /** The coordinator has confirmed that the cluster is fully terminated. */
  | { readonly type: 'ended'; readonly cluster: string }
  /** The currently unreachable machines. Sent at least once a minute, even if there are none. */
  | ({ readonly type: 'silence' } & SilenceReport)
  /** Additional idle time of a cluster's workers, by service. */
  | { readonly type: 'idle'; readonly cluster: string; readonly idleMs: ReadonlyMap<string, number> }
  /** An operator may have fixed whatever blocked launches. */
  | { readonly type: 'repaired' }
  /** A timer tick. */
  | { readonly type: 'due' }

/** Side effects to run after the new state is persisted. */
export type StateEffect =
  | { readonly type: 'record'; readonly record: string; readonly effect: RecordEffect }
  /** Deletes an instance that has no record. */
  | { readonly type: 'delete-surplus'; readonly instance: string }
  /** Notifies a cluster's owner of instances without a record, before the next list deletes them. */
  | { readonly type: 'report-strays'; readonly cluster: string; readonly instances: readonly string[] }
  /** Verifies the credentials' account before a suspicious list is trusted. */
  | { readonly type: 'check-account' }

/**
 * A record before and after an event. `before` is undefined for a new record. If `after` is `gone`, it has been removed
 * from the state.
 */
export interface RecordChange {
  readonly before: InstanceRecord | undefined
  readonly after: InstanceRecord
}

/** The result of an event: the new state, the effects to run, and the records that changed. */
export interface StateStep {
  readonly state: AgentState
  readonly effects: readonly StateEffect[]
  readonly changes: readonly RecordChange[]
}

/** Inputs of `nextState` besides the state and the event. */
export interface StateRules extends RecordRules {
  /** This agent's tag. */
  readonly agent: string
  readonly limits: CloudLimits
  /** A machine that is unreachable for this long is replaced. */
  readonly livenessTimeoutMs: number
  /** A random number from 0 to 1, drawn for this step. */
  readonly randomness: number
}

/**
 * The reconciler's decision function: applies one event to the state. It is pure, so the same code runs in production
 * and in simulations.
 */
export function nextState(state: AgentState, event: StateEvent, rules: StateRules): StateStep {
  switch (event.type) {
    case 'record':
      return applyUpdates(state, [event.update], rules)
    case 'listed':
      return reconcileWithList(state, event.instances, rules)
    case 'account':
      return checkAccount(state, event.account, rules)
    case 'duplicate-agent':
      return stateOnly(withDuplicateAgent(state, event.isPresent, rules))
    case 'desired-state':
      return reconcileCluster(state, event, rules)
    case 'deployed':
    case 'ended':
      return stateOnly(withClusterEvent(state, event))
    case 'silence':
      return applySilenceReport(state, event, rules)
    case 'idle':
      return stateOnly({ ...state, costs: addIdleTime(state.costs, event.cluster, event.idleMs, rules.now) })
    case 'repaired':
      return stateOnly({ ...state, backoffs: clearOperatorBackoffs(state.backoffs) })
    case 'due':
      return advanceDue(state, rules)
  }
}

function stateOnly(state: AgentState): StateStep {
  return { state, effects: [], changes: [] }
}

/** Identifies a service's slot across all of its generations. */
function slotKey(cluster: string, service: string, slot: number): string {
  return `${cluster}/${service}/${slot}`
}

/** The highest generation that a slot has had, or 0 if it was never used. */
export function generationOf(
  { orphans, generations }: Pick<AgentState, 'orphans' | 'generations'>,
  cluster: string,
  service: string,
  slot: number,
): number {
  const orphanGeneration = orphans?.get(clusterTag(cluster))?.generation ?? 0
  return Math.max(orphanGeneration, generations.get(slotKey(cluster, service, slot)) ?? 0)
}

function withClusterEvent(
  state: AgentState,
  { type, cluster }: Extract<StateEvent, { type: 'deployed' | 'ended' }>,
): AgentState {
  const tag = clusterTag(cluster)
  const backoffs = clearClusterBackoffs(state.backoffs, cluster)
  if (type === 'deployed') return { ...state, backoffs }
  const deployed = new Set([...state.deployed, tag])
  const generations = new Map([...state.generations].filter(([key]) => !key.startsWith(`${cluster}/`)))
  const orphans = state.orphans && new Map([...state.orphans].filter(([other]) => other !== tag))
  const costs = new Map([...state.costs].filter(([other]) => other !== cluster))
  return { ...state, deployed, backoffs, generations, orphans, costs }
}

function reconcileCluster(
  state: AgentState,
  event: Extract<StateEvent, { type: 'desired-state' }>,
  rules: StateRules,
): StateStep {
  const { cluster } = event.desired
  // Wait for the first list, which reveals the generations already in use.
  if (state.orphans === undefined) return stateOnly(state)
  const tag = clusterTag(cluster)
  if (!state.deployed.has(tag)) {
    const first = adoptCluster(state, event, rules)
    const { state: next, effects, changes } = reconcileCluster(first.state, event, rules)
    return { state: next, effects: [...first.effects, ...effects], changes: [...first.changes, ...changes] }
  }
  const orphanedMachines = state.orphans.get(tag)?.machines ?? []
  const withinLimit = isOverSpendingLimit(state, cluster, rules) ? withoutWorkers(event.desired) : event.desired
  const { desired, updates: preemptions } = preemptWorkers(withinLimit, recordsOf(state, cluster), { ...rules, state })
  const first = applyUpdates(state, preemptions, rules)
  const { added, updates } = diffDesiredState(desired, recordsOf(first.state, cluster), {
    now: rules.now,
    isReady: event.readiness.isReady,
    isSuspended: ({ service, size }) => rules.limits.suspensionOf(cluster, service, size.price) !== undefined,
    isLost: (record) => isLost(state, record, rules),
    hasOrphans: orphanedMachines.length > 0,
    generationOf: (service, slot) => generationOf(state, cluster, service, slot),
  })
  const step = applyUpdates(added.length === 0 ? first.state : withRecords(first.state, added), updates, rules)
  return {
    state: step.state,
    effects: [...first.effects, ...step.effects],
    changes: [...first.changes, ...added.map((after) => ({ before: undefined, after })), ...step.changes],
  }
}

/** Adopts the instances of a cluster that were created without this journal. */
function adoptCluster(
  state: AgentState,
  { desired }: Extract<StateEvent, { type: 'desired-state' }>,
  rules: StateRules,
): StateStep {
  const tag = clusterTag(desired.cluster)
  const deployed = new Set([...state.deployed, tag])
  const clusterOrphans = state.orphans?.get(tag)
  if (clusterOrphans === undefined) return stateOnly({ ...state, deployed })
  const { records, strays } = adoptMachines(desired, clusterOrphans.machines, rules.now)
  const orphans = new Map(state.orphans).set(tag, { ...clusterOrphans, machines: strays })
  const instances = strays.map(({ id }) => id)
  return {
    state: withRecords({ ...state, deployed, orphans }, records),
    effects: instances.length === 0 ? [] : [{ type: 'report-strays', cluster: desired.cluster, instances }],
    changes: records.map((after) => ({ before: undefined, after })),
  }
}

function withRecords(state: AgentState, added: readonly InstanceRecord[]): AgentState {
  const records = new Map(state.records)
  const generations = new Map(state.generations)
  for (const record of added) {
    records.set(record.name, record)
    generations.set(slotKey(record.cluster, record.slot.service, record.slot.slot), record.slot.generation)
  }
  return { ...state, records, generations }
}

/**
 * Whether the cloud owner's monthly spending limit for a cluster is reached. Most clusters have none, so usage is
 * computed only if needed.
 */
function isOverSpendingLimit(state: AgentState, cluster: string, { limits, now }: StateRules): boolean {
  if (!hasSpendingLimit(limits, cluster)) return false
  return whyOverSpendingLimit(limits, usageOf(state, now, limits.userOf), cluster) !== undefined
}

/** Scales the workers to zero. They can be relaunched next month, but data on fixed machines would be lost. */
function withoutWorkers(desired: DesiredState): DesiredState {
  return { ...desired, services: desired.services.map((item) => (item.isFixed ? item : { ...item, count: 0 })) }
}

/** Fires the timers that are due, and launches the pending records that nothing blocks. */
function advanceDue(state: AgentState, rules: StateRules): StateStep {
  // The boot timeout does not fire during an alarm.
  const mayFire = ({ phase }: InstanceRecord) => phase !== 'booting' || state.alarm === undefined
  const due = [...state.records.values()].filter((record) => record.dueAt <= rules.now && mayFire(record))
  const first = applyUpdates(
    state,
    due.map(({ name }): RecordUpdate => ({ record: name, event: { type: 'due' } })),
    rules,
  )
  if (first.state.alarm !== undefined) return first
  const second = applyUpdates(first.state, launchUpdates(first.state, rules), rules)
  return {
    state: second.state,
    effects: [...first.effects, ...second.effects],
    changes: [...first.changes, ...second.changes],
  }
}

function launchUpdates(state: AgentState, rules: StateRules): readonly RecordUpdate[] {
  const pending = [...state.records.values()].filter(({ phase }) => phase === 'pending')
  if (pending.length === 0) return []
  const started: RecordUpdate[] = []
  let usage = usageOf(state, rules.now, rules.limits.userOf)
  for (const item of pending) {
    if (whyPending(state, usage, item, rules) !== undefined) continue
    const record = withSpotFallback(item, state.backoffs, usage, rules.now)
    usage = withLaunch(usage, record, rules.limits.userOf(record.cluster).account)
    started.push({ record: record.name, event: { type: 'start', capacityType: record.capacityType } })
  }
  return started
}
