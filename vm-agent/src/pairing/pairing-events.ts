import type { Pin } from '@muster/protocol/pairing/pin.ts'
import type { Keyring } from '@muster/protocol/wire/keyring.ts'
import type { PairingState as MailboxState } from '@muster/protocol/wire/pairings.ts'
import type { Claimant, PairedMachine } from './pairing-state.ts'
import type { Trouble } from './trouble.ts'

/** Failure of a call to the coordinator: `gone` (401, 404, 410) it no longer knows this pairing or claim. */
export type CallFailure =
  | { readonly kind: 'gone' }
  /** @param spread - 0 to 1, spreads the retries of many machines */
  | { readonly kind: 'trouble'; readonly trouble: Trouble; readonly spread: number }

/** Something that happened; `at` in monotonic ms. Answers carry the number or id of what they answer. */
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
  /** The claimant says whom the machine shall obey. */
  | { readonly type: 'introduced'; readonly claimId: string; readonly keyring: Keyring }
  /** Something on the channel that does not authenticate, decode or fit. */
  | { readonly type: 'bad-message'; readonly claimId: string }
  /** The machine has other addresses or another way out than before. */
  | { readonly type: 'network-changed' }
  /** The machine is to join a cluster now, or no longer. */
  | { readonly type: 'membership'; readonly isMember: boolean }
  /** Root on this machine asks for a new PIN. */
  | { readonly type: 'renew' }
  /** The coordinator does not know the machine any more. */
  | { readonly type: 'forgotten' }
  | { readonly type: 'taken-over'; readonly owner: PairedMachine['owner'] }
)

/** One kind of event. */
export type EventOf<T extends PairingEvent['type']> = Extract<PairingEvent, { readonly type: T }>

/**
 * What is to be done now, in this order. None carries the secret of the PIN, which stays in the state.
 *
 * `request` ask for a PIN · `poll` ask the mailbox once · `close-mailbox` stop asking it · `begin-handshake`,
 * `drop-keys` of a handshake or channel · `reject` the claim · `burn` the pairing at the coordinator · `complete` report
 * the owner to it · `remember` owner and clients on disk, and send the claimant the keys of the machine · `forget` both
 */
export type PairingEffect =
  | { readonly type: 'request'; readonly request: number }
  | { readonly type: 'close-mailbox' }
  /** Ask the mailbox once, in place of a question that is still open; a probe does not wait for news. */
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
