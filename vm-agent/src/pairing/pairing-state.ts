import type { Pin } from '@muster/protocol/pairing/pin.ts'
import type { Secret } from '@muster/protocol/secret.ts'
import type { Keyring } from '@muster/protocol/wire/keyring.ts'
import type { Trouble } from './trouble.ts'

/** Wrong PINs after which a PIN is burned. Higher: an attacker at the coordinator gains guesses. */
export const MAX_WRONG_TRIES = 3
/** Claims of any end after which a PIN is burned: a coordinator that offers claims without end is not honest. */
export const MAX_CLAIMS = 20
/** Time limit of a claim until the claimant has introduced its keyring; the coordinator has the same. */
export const HANDSHAKE_LIMIT_MS = 2 * 60_000
/** Pause after the first burned PIN; doubles with each further one. */
export const FIRST_PAUSE_MS = 5_000
export const LONGEST_PAUSE_MS = 10 * 60_000
/** Without a burned PIN for this time the pauses start small again. */
export const PAUSE_MEMORY_MS = 60 * 60_000
/** Wait for the next PIN when the coordinator forgot one that it had just issued. */
export const FORGOTTEN_AT_ONCE_WAIT_MS = 5_000
/** First wait after the coordinator could not be reached; doubles up to the longest. */
export const FIRST_RETRY_MS = 1_000
export const LONGEST_RETRY_MS = 30_000

/** Count of burned PINs, which makes guessing slower. */
export interface Guard {
  readonly burned: number
  /** Monotonic ms of the last one. */
  readonly lastBurnedAt: number
}

/** Account that uses the PIN, by the word of the coordinator. */
export interface Claimant {
  readonly claimId: string
  readonly accountId: string
  readonly login: string
}

/** A PIN that can be used now. */
export interface LivePin {
  readonly pairingId: string
  readonly pin: Pin
  /** Monotonic ms. */
  readonly expiresAt: number
  readonly verificationUrl: string
  readonly wrongTries: number
  /** Claims that ended without success; they are not taken up again. */
  readonly endedClaims: readonly string[]
}

/** The coordinator does not answer as it should; tried again at a time. */
export interface Outage {
  readonly trouble: Trouble
  /** Failures in a row, 1 or more. */
  readonly failures: number
  /** Monotonic ms; infinite while it is being tried. */
  readonly retryAt: number
}

/** Identity of the machine at the coordinator, and its owner. */
export interface PairedMachine {
  readonly machineId: string
  readonly machineToken: Secret
  readonly owner: { readonly accountId: string; readonly login: string }
}

interface Unowned {
  readonly guard: Guard
  /** Number of the last request for a PIN: answers to earlier ones are stale. */
  readonly request: number
}

/**
 * State of the pairing; `next-pairing.dot` draws it.
 *
 * `unpaired` nothing asked yet · `member` it belongs to a cluster, and offers itself to nobody who reads its console ·
 * `requesting` a PIN was asked for · `offline` the coordinator could not be asked ·
 * `pausing` a PIN was burned, the next one waits · `showing` a PIN is on the console · `handshaking` a claimant uses it ·
 * `completing` the claimant has proved the PIN and introduced its keyring, which the coordinator has to confirm · `paired` ·
 * `forgotten` its owner has removed the machine at the coordinator
 */
export type PairingState =
  | ({ readonly phase: 'unpaired' } & Unowned)
  | ({ readonly phase: 'member' } & Unowned)
  | ({ readonly phase: 'requesting'; readonly outage: Outage | undefined } & Unowned)
  | ({ readonly phase: 'offline'; readonly outage: Outage } & Unowned)
  | ({ readonly phase: 'pausing'; readonly until: number } & Unowned)
  | ({ readonly phase: 'showing'; readonly live: LivePin; readonly outage: Outage | undefined } & Unowned)
  | ({
      readonly phase: 'handshaking'
      readonly live: LivePin
      readonly claimant: Claimant
      /** It knows the PIN; what it says is believed. */
      readonly isProven: boolean
      /** Monotonic ms. */
      readonly deadline: number
      readonly outage: Outage | undefined
    } & Unowned)
  | ({
      readonly phase: 'completing'
      readonly live: LivePin
      readonly claimant: Claimant
      /** Clients whose orders the machine will obey. */
      readonly keyring: Keyring
      readonly outage: Outage | undefined
    } & Unowned)
  | { readonly phase: 'paired'; readonly machine: PairedMachine; readonly request: number }
  | { readonly phase: 'forgotten'; readonly machine: PairedMachine; readonly request: number }

/** One phase of the state. */
export type PhaseState<P extends PairingState['phase']> = Extract<PairingState, { readonly phase: P }>

/** A machine that was never paired. */
export const unpairedState: PhaseState<'unpaired'> = {
  phase: 'unpaired',
  guard: { burned: 0, lastBurnedAt: 0 },
  request: 0,
}

/** A machine that was paired in an earlier run. */
export function pairedState(machine: PairedMachine): PhaseState<'paired'> {
  return { phase: 'paired', machine, request: 0 }
}

/** The outage that the state waits out; undefined while the coordinator answers. */
export function outageOf(state: PairingState): Outage | undefined {
  switch (state.phase) {
    case 'requesting':
    case 'offline':
    case 'showing':
    case 'handshaking':
    case 'completing':
      return state.outage
    case 'paired':
    case 'unpaired':
    case 'member':
    case 'pausing':
    case 'forgotten':
      return undefined
  }
}

/** When the state wants to be asked again without an event, monotonic ms; undefined: never. */
export function wakeAt(state: PairingState): number | undefined {
  switch (state.phase) {
    case 'offline':
      return state.outage.retryAt
    case 'pausing':
      return state.until
    case 'showing':
      return Math.min(state.live.expiresAt, state.outage?.retryAt ?? Number.POSITIVE_INFINITY)
    case 'handshaking':
      return Math.min(state.deadline, state.outage?.retryAt ?? Number.POSITIVE_INFINITY)
    case 'completing':
      return state.outage?.retryAt
    case 'paired':
    case 'unpaired':
    case 'member':
    case 'requesting':
    case 'forgotten':
      return undefined
  }
}
