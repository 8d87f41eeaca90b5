import { DEFAULT_DIALING_OPTIONS } from '@muster/mesh/internal/membership/dialing/dialing-state.ts'
import { DEFAULT_DETECTOR_OPTIONS } from '@muster/mesh/internal/membership/failure-detector/detector-state.ts'
import type { MemberEffect, MemberEvent } from '@muster/mesh/internal/membership/member-messages.ts'
import type { SignedRecord } from '@muster/mesh/internal/records/record.ts'
import type { PeerId } from '@muster/mesh/internal/trust/membership.ts'
import type { Tampering } from './machine.ts'
import {
  halfCutMember,
  heavyLoss,
  lateJoiner,
  loneWitness,
  longSplit,
  type Scenario,
  sickObserver,
  silentHost,
  smallCut,
  standstill,
} from './scenarios.ts'

/** A mechanism to disable, and the scenario that must fail without it. */
export interface Mutation {
  readonly without: string
  /** Created for each run, because some keep counters. */
  readonly tampering: () => Tampering
  readonly scenario: Scenario
}

export const MUTATIONS: readonly Mutation[] = [
  { without: 'refutation', tampering: () => ({ event: ignoresOwnSuspicion }), scenario: halfCutMember },
  {
    without: 'anti-entropy',
    tampering: () => ({ effect: (_self, effect) => (effect.type === 'sync' ? undefined : effect) }),
    scenario: lateJoiner,
  },
  {
    without: 'rounds of redialing',
    tampering: () => ({ dialing: { ...DEFAULT_DIALING_OPTIONS, roundMs: 1e12 } }),
    scenario: longSplit(0.5, 12),
  },
  { without: 'probes through others', tampering: () => ({ effect: skipsIndirectProbes }), scenario: silentHost },
  {
    without: 'a second question when nobody could tell',
    tampering: () => ({ detector: { ...DEFAULT_DETECTOR_OPTIONS, reprobeMs: Number.POSITIVE_INFINITY } }),
    scenario: smallCut(1),
  },
  {
    without: 'the verification of a lone suspicion',
    tampering: () => ({ detector: { ...DEFAULT_DETECTOR_OPTIONS, loneSuspicionMs: Number.POSITIVE_INFINITY } }),
    scenario: loneWitness,
  },
  {
    without: 'doubt of itself',
    tampering: () => ({ detector: { ...DEFAULT_DETECTOR_OPTIONS, isolationShare: 2 } }),
    scenario: sickObserver,
  },
  {
    without: 'notice of a standstill',
    tampering: () => ({ detector: { ...DEFAULT_DETECTOR_OPTIONS, pauseMs: Number.POSITIVE_INFINITY } }),
    scenario: standstill,
  },
  {
    without: 'looks, lapse and patience',
    tampering: () => ({
      detector: {
        ...DEFAULT_DETECTOR_OPTIONS,
        trustedSuspicions: 0,
        suspicionTtlMs: Number.POSITIVE_INFINITY,
        maxHealthScore: 0,
        verificationTimeoutMs: DEFAULT_DETECTOR_OPTIONS.probeTimeoutMs,
      },
    }),
    scenario: heavyLoss(0.3, 10, 12, 28),
  },
]

function ignoresOwnSuspicion(self: PeerId, event: MemberEvent): MemberEvent | undefined {
  const isAboutIt = ({ record }: SignedRecord) => record.kind === 'suspicion' && record.subject === self
  if (event.type === 'message') return isAboutIt(event.message) ? undefined : event
  if (event.type === 'synced') return { ...event, records: event.records.filter(({ signed }) => !isAboutIt(signed)) }
  if (event.type !== 'requested' || event.body.type !== 'probe') return event
  return { ...event, body: { ...event.body, suspected: undefined } }
}

function skipsIndirectProbes(_self: PeerId, effect: MemberEffect): MemberEffect | undefined {
  return effect.type === 'request' && effect.body.type === 'indirect-probe' ? undefined : effect
}
