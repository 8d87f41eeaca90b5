import type { Claim } from '@muster/protocol/wire/machines/pairings.ts'

/**
 * State of the pairing wizard: `pin` → `claiming` → `machine` (user confirms) → `connecting` → `paired`. Any failure
 * returns to `pin` with the error.
 */
export type PairState =
  | { readonly step: 'pin'; readonly error?: unknown }
  | { readonly step: 'claiming' }
  | { readonly step: 'machine'; readonly claim: Claim }
  | { readonly step: 'connecting'; readonly claim: Claim }
  | { readonly step: 'paired'; readonly machineId: string }

/** Events that drive the pairing wizard. */
export type PairEvent =
  | { readonly type: 'pin-entered' }
  | { readonly type: 'claimed'; readonly claim: Claim }
  | { readonly type: 'confirmed' }
  | { readonly type: 'introduced'; readonly machineId: string }
  | { readonly type: 'failed'; readonly error: unknown }
  | { readonly type: 'restarted' }

/** Reducer for the pairing wizard. Events that are invalid in the current state are ignored. */
export function nextPairState(state: PairState, event: PairEvent): PairState {
  if (state.step === 'paired') return state
  switch (event.type) {
    case 'restarted':
      return { step: 'pin' }
    case 'failed':
      return { step: 'pin', error: event.error }
    case 'pin-entered':
      return state.step === 'pin' ? { step: 'claiming' } : state
    case 'claimed':
      return state.step === 'claiming' ? { step: 'machine', claim: event.claim } : state
    case 'confirmed':
      return state.step === 'machine' ? { step: 'connecting', claim: state.claim } : state
    case 'introduced':
      return state.step === 'connecting' ? { step: 'paired', machineId: event.machineId } : state
  }
}
