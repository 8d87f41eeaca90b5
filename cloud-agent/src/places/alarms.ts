import type { CloudAccount, Instance } from '../cloud/cloud.ts'
import { readPlaceName } from '../cloud/place-name.ts'
import { resumeAnswered } from './backoffs.ts'
import { compareList, type ListFindings, type SurplusInstance } from './compare-list.ts'
import { noteFormer } from './former-machines.ts'
import type { Ledger, LedgerEffect, LedgerRules, LedgerStep } from './ledger.ts'
import { hasMember } from './place.ts'
import { tellPlaces } from './tell-places.ts'

/** Up to this number, machines that are missed are each looked into; more, if they are a large part, raise the alarm. */
const FEW = 3
const LARGE_PART = 0.45

/** Whether so many of an agent's machines are missed at once that it is probably the agent who does not see. */
export function isMany(missed: number, all: number): boolean {
  return missed > FEW && missed > all * LARGE_PART
}

/** Compares a full list of the cloud with the places, and deletes what none of them owns. */
export function compareWithCloud(ledger: Ledger, instances: readonly Instance[], rules: LedgerRules): LedgerStep {
  const findings = compareList(ledger.places, instances, rules.agent)
  const { events, surplus } = findings
  const reason = ledger.alarm?.reason
  const isFrozen = reason === 'other-account' || reason === 'other-agent'
  const missing = events.filter(({ event }) => event.type === 'unlisted')
  const known = [...ledger.places.values()].filter(({ instance }) => instance !== undefined).length
  if (isMany(missing.length, known)) {
    const alarm = ledger.alarm ?? { reason: 'many-missing', since: rules.now }
    const step = isFrozen ? { ledger, effects: [], changes: [] } : endDoubles({ ...ledger, alarm }, findings, rules)
    return { ...step, effects: [...step.effects, { type: 'check-account' }] }
  }
  if (isFrozen) return { ledger, effects: [], changes: [] }
  const former = noteFormer(ledger.former, surplus, rules.now)
  const alarm = reason === 'many-missing' ? undefined : ledger.alarm
  const backoffs = resumeAnswered(ledger.backoffs)
  // Most lists show nothing new.
  const isSame = alarm === ledger.alarm && former === ledger.former && backoffs === ledger.backoffs
  const step = tellPlaces(isSame ? ledger : { ...ledger, alarm, former, backoffs }, events, rules)
  // Those of an agent before this one go on until their cluster is deployed again.
  const own = surplus.filter(({ name }) => ledger.deployed.has(readPlaceName(name)?.clusterTag ?? ''))
  return withRemovals(step, own)
}

/** Whatever a list leaves out: two machines that it shows for one place are one too many. */
function endDoubles(ledger: Ledger, { events, surplus }: ListFindings, rules: LedgerRules): LedgerStep {
  const doubled = new Set(surplus.map(({ name }) => name))
  const kept = events.filter(({ place: name, event }) => {
    const place = doubled.has(name) ? ledger.places.get(name) : undefined
    // A late list may lack the addresses by which a member is told from its double.
    return (
      place !== undefined && event.type === 'seen' && (place.peer === undefined || hasMember(place, event.instance))
    )
  })
  const doubles = surplus.filter(({ name }) => kept.some(({ place }) => place === name))
  return withRemovals(tellPlaces(ledger, kept, rules), doubles)
}

function withRemovals(step: LedgerStep, surplus: readonly SurplusInstance[]): LedgerStep {
  const removals = surplus
    .filter(({ isEnding }) => !isEnding)
    .map(({ id }): LedgerEffect => ({ type: 'remove-surplus', instance: id }))
  return { ...step, effects: [...step.effects, ...removals] }
}

/** Stops everything when the credentials belong to somebody else than the machines. */
export function checkAccount(ledger: Ledger, account: CloudAccount, { now }: LedgerRules): LedgerStep {
  const { account: former = account } = ledger
  if (former.id !== account.id || former.region !== account.region) {
    return { ledger: { ...ledger, alarm: { reason: 'other-account', since: now } }, effects: [], changes: [] }
  }
  // The credentials are right, so the cloud's word on each missing instance can be believed.
  const isDoubted = ledger.alarm !== undefined && ledger.alarm.reason !== 'other-agent'
  const asked = isDoubted ? [...ledger.places.values()].filter(({ instance }) => instance !== undefined) : []
  const effects = asked.map(({ name }): LedgerEffect => ({ type: 'place', place: name, effect: 'look' }))
  const alarm = ledger.alarm?.reason === 'other-account' ? undefined : ledger.alarm
  return { ledger: { ...ledger, account, alarm }, effects, changes: [] }
}

/** Stops making machines while another agent uses the same key. */
export function withRival(ledger: Ledger, isThere: boolean, { now }: LedgerRules): Ledger {
  const isKnown = ledger.alarm?.reason === 'other-agent'
  if (isThere === isKnown) return ledger
  return { ...ledger, alarm: isThere ? { reason: 'other-agent', since: now } : undefined }
}
