import type { Pin } from '@muster/protocol/pairing/pin.ts'
import type { Keyring } from '@muster/protocol/wire/accounts/keyring.ts'
import type { PairingState as MailboxState } from '@muster/protocol/wire/machines/pairings.ts'
import type { ConnectionProblem } from './connection-problem.ts'
import type { Claimant, PairedMachine } from './pairing-state.ts'

/** A failed call to the coordinator. `gone` (401, 404, 409, 410) means that the pairing or claim no longer exists. */
export type CallFailure =
  | { readonly kind: 'gone' }
  /** @param spread - jitter from 0 to 1 for the retry delay */
  | { readonly kind: 'problem'; readonly problem: ConnectionProblem; readonly spread: number }

/** Input of `nextPairing`. `at` is monotonic ms. Responses carry the number or ID of their request. */
export type PairingEvent = { readonly at: number } & (
  | { readonly type: 'start' }
  | { readonly type: 'tick' }
  | {
      readonly type: 'issued'
      readonly request: number
      readonly pairingId: string
      readonly pin: Pin
      readonly verificationUrl: string
    }
  | { readonly type: 'request-failed'; readonly request: number; readonly failure: CallFailure }
  | {
      readonly type: 'polled'
      readonly pairingId: string
      readonly mailbox: MailboxState
      readonly claimant: Claimant | undefined
    }
  | { readonly type: 'poll-failed'; readonly pairingId: string; readonly failure: CallFailure }
  | {
      readonly type: 'handshake-ended'
      readonly claimId: string
      readonly outcome: 'confirmed' | 'wrong-pin' | 'protocol'
    }
  | { readonly type: 'completed'; readonly claimId: string; readonly machine: PairedMachine }
  | { readonly type: 'complete-failed'; readonly claimId: string; readonly failure: CallFailure }
  /** The claimant sent the keyring of clients to trust. */
  | { readonly type: 'introduced'; readonly claimId: string; readonly keyring: Keyring }
  /** A message failed authentication or decoding, or was unexpected. */
  | { readonly type: 'bad-message'; readonly claimId: string }
  /** The machine's addresses or default route changed. */
  | { readonly type: 'network-changed' }
  /** The machine started or stopped being a cluster member. */
  | { readonly type: 'membership'; readonly isMember: boolean }
  /** Root requested a new PIN. */
  | { readonly type: 'renew' }
  /** The machine was removed from the coordinator. */
  | { readonly type: 'forgotten' }
)

/** One kind of event. */
export type EventOf<T extends PairingEvent['type']> = Extract<PairingEvent, { readonly type: T }>

/**
 * An effect of `nextPairing`. Effects run in order and never carry the PIN's secret, which stays in the state.
 * - `request`: request a PIN
 * - `poll`, `close-mailbox`: poll the mailbox once, or stop polling
 * - `begin-handshake`, `drop-keys`: start a claim session, or discard its keys
 * - `reject`: report a failed claim
 * - `burn`: revoke the PIN at the coordinator
 * - `complete`: report the new owner to the coordinator
 * - `remember`: store the owner and clients, and send the machine's keys to the claimant
 * - `forget`: delete the owner and clients
 */
export type PairingEffect =
  | { readonly type: 'request'; readonly request: number }
  | { readonly type: 'close-mailbox' }
  /** Replaces any poll in flight. A probe returns immediately instead of long-polling. */
  | { readonly type: 'poll'; readonly pairingId: string; readonly isProbe: boolean }
  | { readonly type: 'begin-handshake'; readonly pairingId: string; readonly claimant: Claimant }
  | { readonly type: 'drop-keys'; readonly claimId: string }
  | {
      readonly type: 'reject'
      readonly pairingId: string
      readonly claimId: string
      readonly reason: 'wrong-pin' | 'protocol'
    }
  | { readonly type: 'burn'; readonly pairingId: string }
  | { readonly type: 'complete'; readonly pairingId: string; readonly claimId: string }
  | {
      readonly type: 'remember'
      readonly claimId: string
      readonly machine: PairedMachine
      readonly keyring: Keyring
    }
  | { readonly type: 'forget' }

/** One kind of effect. */
export type EffectOf<T extends PairingEffect['type']> = Extract<PairingEffect, { readonly type: T }>
