import type { Instance } from '../cloud/cloud.ts'
import { parseInstanceName } from '../cloud/instance-name.ts'
import { updateOrphans } from './adoption.ts'
import type { AgentState, StateEffect, StateRules, StateStep } from './agent-state.ts'
import { exceedsAlarmThreshold } from './alarms.ts'
import { applyUpdates } from './apply-updates.ts'
import { clearAuthBackoffs } from './backoffs.ts'
import { hasMember, type InstanceRecord, mayExist } from './instance-record.ts'
import type { RecordUpdate } from './next-record.ts'

/** The result of comparing an instance list with the records. */
export interface ListFindings {
  readonly events: readonly RecordUpdate[]
  /**
   * Instances with this agent's tag but no record: duplicates, creates that completed after their timeout, and those of
   * a previous agent.
   */
  readonly surplus: readonly SurplusInstance[]
}

/** An instance that no record owns. */
export interface SurplusInstance {
  readonly id: string
  readonly name: string
  /** Whether it is already being deleted. */
  readonly isEnding: boolean
  /** Epoch milliseconds, if the cloud reports it. */
  readonly createdAt: number | undefined
}

/** Reconciles the records with a full instance list, and garbage-collects instances that have no record. */
export function reconcileWithList(state: AgentState, instances: readonly Instance[], rules: StateRules): StateStep {
  const findings = compareList(state.records, instances, rules.agent)
  const { events, surplus } = findings
  const reason = state.alarm?.reason
  const isFrozen = reason === 'other-account' || reason === 'other-agent'
  const missing = events.filter(({ event }) => event.type === 'unlisted')
  const instanceCount = [...state.records.values()].filter(({ instance }) => instance !== undefined).length
  if (exceedsAlarmThreshold(missing.length, instanceCount)) {
    const alarm = state.alarm ?? { reason: 'many-missing', since: rules.now }
    const step = isFrozen ? { state, effects: [], changes: [] } : deleteDuplicates({ ...state, alarm }, findings, rules)
    return { ...step, effects: [...step.effects, { type: 'check-account' }] }
  }
  if (isFrozen) return { state, effects: [], changes: [] }
  const orphans = updateOrphans(state.orphans, surplus, rules.now)
  const alarm = reason === 'many-missing' ? undefined : state.alarm
  const backoffs = clearAuthBackoffs(state.backoffs)
  // Keep the state's identity in the common case that nothing changed.
  const isSame = alarm === state.alarm && orphans === state.orphans && backoffs === state.backoffs
  const step = applyUpdates(isSame ? state : { ...state, alarm, orphans, backoffs }, events, rules)
  // A previous agent's instances are left running until their cluster is deployed again.
  const collectable = surplus.filter(({ name }) => state.deployed.has(parseInstanceName(name)?.clusterTag ?? ''))
  return withDeletions(step, collectable)
}

/** Deletes duplicate instances during an alarm. Even an incomplete list can prove that a record has two instances. */
function deleteDuplicates(state: AgentState, { events, surplus }: ListFindings, rules: StateRules): StateStep {
  const duplicated = new Set(surplus.map(({ name }) => name))
  const kept = events.filter(({ record: name, event }) => {
    const record = duplicated.has(name) ? state.records.get(name) : undefined
    // A stale list may lack the addresses that distinguish the member from its duplicate.
    return (
      record !== undefined && event.type === 'seen' && (record.peer === undefined || hasMember(record, event.instance))
    )
  })
  const duplicates = surplus.filter(({ name }) => kept.some(({ record }) => record === name))
  return withDeletions(applyUpdates(state, kept, rules), duplicates)
}

function withDeletions(step: StateStep, surplus: readonly SurplusInstance[]): StateStep {
  const removals = surplus
    .filter(({ isEnding }) => !isEnding)
    .map(({ id }): StateEffect => ({ type: 'delete-surplus', instance: id }))
  return { ...step, effects: [...step.effects, ...removals] }
}

/**
 * Compares an instance list with the records. A missing instance only triggers a `get`, because lists are eventually
 * consistent and omit what the cloud cannot reach.
 *
 * @param records - by name
 * @param agent - this agent's tag
 */
export function compareList(
  records: ReadonlyMap<string, InstanceRecord>,
  listed: readonly Instance[],
  agent: string,
): ListFindings {
  // Never touch the instances of other agents.
  const tagged = listed.filter(({ tags }) => tags?.agent === agent)
  const byName = Map.groupBy(tagged, ({ tags }) => tags?.name ?? '')
  const events: RecordUpdate[] = []
  const surplus: SurplusInstance[] = []
  for (const [name, instances] of byName) {
    const record = records.get(name)
    const kept = record === undefined || !mayExist(record) ? undefined : chooseInstance(record, instances)
    if (kept !== undefined) events.push({ record: name, event: { type: 'seen', instance: kept } })
    const isSurplus = ({ id }: Instance) => id !== (kept?.id ?? record?.instance)
    const surplusOf = ({ id, state, createdAt }: Instance) => ({ id, name, createdAt, isEnding: state === 'ending' })
    surplus.push(...instances.filter(isSurplus).map(surplusOf))
  }
  const isListed = ({ name, instance }: InstanceRecord) => byName.get(name)?.some(({ id }) => id === instance) === true
  for (const record of records.values()) {
    if (record.instance !== undefined && !isListed(record))
      events.push({ record: record.name, event: { type: 'unlisted' } })
  }
  return { events, surplus }
}

/**
 * Picks a record's instance among several with its name: the one that joined, else the one already recorded, else the
 * oldest that has not failed.
 */
export function chooseInstance(record: InstanceRecord, instances: readonly Instance[]): Instance | undefined {
  // The recorded instance may be a duplicate that was found first. The member's address identifies the real one.
  const member = instances.find((instance) => hasMember(record, instance))
  const identified = member ?? instances.find(({ id }) => id === record.instance)
  // If the recorded instance is not listed, do not substitute another one.
  return identified ?? (record.instance === undefined ? instances.toSorted(byPreference)[0] : undefined)
}

function byPreference(left: Instance, right: Instance): number {
  const rank = ({ state }: Instance) => (state === 'failed' || state === 'ending' ? 1 : 0)
  const age = (left.createdAt ?? 0) - (right.createdAt ?? 0)
  return rank(left) - rank(right) || age || (left.id < right.id ? -1 : 1)
}
