import { compareStrings } from '@muster/protocol/compare-strings.ts'
import type { ClusterReport } from '@muster/protocol/wire/cloud-agents.ts'
import type { MachineReport } from '@muster/protocol/wire/deployments.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Instance } from '../cloud/cloud.ts'
import type { Ending, EndReason, Place } from '../places/place.ts'

/** What is known of machines besides their places. */
export interface ReportFacts {
  instance(id: string): Pick<Instance, 'addresses'> | undefined
  contextOf(place: string): MachineReport['context']
  /** Why it does not do its work, though it has joined. */
  outageOf(place: Place): string | undefined
  /** Why a wanted machine is not asked for now. */
  whyWaiting(place: Place): string | undefined
}

const MAX_MACHINES = 2000
const MAX_ADDRESSES = 8
const MAX_ADDRESS_CHARS = 100
const MAX_WORDS = 1000

/** What the coordinator is told of one cluster. @param places - of that cluster */
export function clusterReport(
  { cluster, revision }: Pick<ClusterReport, 'cluster' | 'revision'>,
  places: readonly Place[],
  facts: ReportFacts,
): ClusterReport {
  const own = places.toSorted(byPlace)
  return { cluster, revision, machines: own.slice(0, MAX_MACHINES).map((place) => machineReport(place, facts)) }
}

/** Why a place ends, in words for people. */
export function endingWords({ reason, words }: Ending): string {
  // Others may be needed more than ever: the words say why this one is not.
  if (reason === 'unwanted' && words !== '') return words
  return words === '' ? REASONS[reason] : `${REASONS[reason]}: ${words}`
}

const REASONS: Readonly<Record<EndReason, string>> = {
  unwanted: 'no longer needed',
  replaced: 'another one takes its place',
  moved: 'others have taken over',
  displaced: 'it makes room for a service that the cluster needs more',
  refused: 'it could not be made',
  'never-came': 'the cloud did not answer, and no machine came',
  failed: 'the cloud has given it up',
  'not-joined': 'it did not join the cluster in time',
  evicted: 'its cloud takes it back',
  silent: 'it does not answer any more',
  stopped: 'somebody has switched it off',
  deleted: 'somebody else has deleted it',
}

function machineReport(place: Place, facts: ReportFacts): MachineReport {
  const { slot, phase, maintenance, since, instance, peer, ending } = place
  const shown = instance === undefined ? [] : (facts.instance(instance)?.addresses ?? [])
  // Many clouds showed it last while it had none yet.
  const addresses = shown.length === 0 && place.address !== undefined ? [place.address] : shown
  const context = facts.contextOf(place.name)
  const reason = ending === undefined ? (facts.outageOf(place) ?? waitingWords(place, facts)) : endingWords(ending)
  return {
    service: slot.service,
    slot: slot.slot,
    generation: slot.generation,
    phase: phase === 'gone' ? 'deleting' : phase,
    ...(maintenance === undefined ? {} : { maintenance }),
    since: isoTime(since),
    ...(instance === undefined ? {} : { instance }),
    addresses: addresses.filter(({ length }) => length <= MAX_ADDRESS_CHARS).slice(0, MAX_ADDRESSES),
    ...(peer === undefined ? {} : { peer }),
    ...(context === undefined ? {} : { context }),
    ...(reason === undefined ? {} : { reason: reason.slice(0, MAX_WORDS) }),
  }
}

function waitingWords(place: Place, { whyWaiting }: ReportFacts): string | undefined {
  if (place.phase === 'ambiguous') return 'the cloud did not answer whether it makes this machine'
  return place.phase === 'wanted' ? whyWaiting(place) : undefined
}

function byPlace({ slot: left }: Place, { slot: right }: Place): number {
  return compareStrings(left.service, right.service) || left.slot - right.slot || left.generation - right.generation
}
