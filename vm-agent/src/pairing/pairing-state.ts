import type { Pin } from '@muster/protocol/pairing/pin.ts'
import type { Secret } from '@muster/protocol/secret.ts'
import type { Keyring } from '@muster/protocol/wire/accounts/keyring.ts'
import type { ConnectionProblem } from './connection-problem.ts'

/**
 * Number of wrong attempts after which a PIN is burned (revoked). More would give a malicious coordinator more guesses.
 */
export const MAX_WRONG_TRIES = 3
/**
 * Number of failed claims of any kind after which a PIN is burned. An endless stream of claims indicates a malicious
 * coordinator.
 */
export const MAX_CLAIMS = 20
/** Time within which a claimant must send its keyring. The coordinator uses the same timeout. */
export const HANDSHAKE_TIMEOUT_MS = 2 * 60_000
/** Pause after the first burned PIN; doubles with each further one. */
export const FIRST_PAUSE_MS = 5_000
export const MAX_PAUSE_MS = 10 * 60_000
/** Time without a burned PIN after which the pause resets to its initial length. */
export const PAUSE_MEMORY_MS = 60 * 60_000
/** Delay before requesting another PIN when the coordinator lost one that it had just issued. */
export const FORGOTTEN_AT_ONCE_WAIT_MS = 5_000
/** Initial retry delay when the coordinator is unreachable. It doubles up to the maximum. */
export const FIRST_RETRY_MS = 1_000
export const MAX_RETRY_MS = 30_000

/** Tracks burned PINs to slow down guessing. */
export interface Guard {
  readonly burned: number
  /** Monotonic ms of the last one. */
  readonly lastBurnedAt: number
}

/** The account that is using the PIN, according to the coordinator. */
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
  /** Claims that failed. They are never resumed. */
  readonly endedClaims: readonly string[]
}

/** An ongoing failure to reach the coordinator, with the time of the next retry. */
export interface Outage {
  readonly problem: ConnectionProblem
  /** Failures in a row, 1 or more. */
  readonly failures: number
  /** Monotonic ms; infinite while a retry is in progress. */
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
  /** Sequence number of the last PIN request. Responses to earlier ones are stale. */
  readonly request: number
}

/**
 * State of the pairing; see `next-pairing.dot` for a diagram.
 * - `unpaired`: no PIN has been requested yet
 * - `member`: the machine is in a cluster and shows no PIN
 * - `requesting`: a PIN request is in flight
 * - `offline`: the coordinator is unreachable
 * - `pausing`: waiting after a burned PIN
 * - `showing`: a PIN is on the console
 * - `handshaking`: a claimant is using the PIN
 * - `completing`: the claimant proved the PIN and sent its keyring; waiting for the coordinator to confirm
 * - `paired`: the machine has an owner
 * - `forgotten`: the owner removed the machine from the coordinator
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
      /** Whether the claimant has proved that it knows the PIN. */
      readonly isProven: boolean
      /** Monotonic ms. */
      readonly deadline: number
      readonly outage: Outage | undefined
    } & Unowned)
  | ({
      readonly phase: 'completing'
      readonly live: LivePin
      readonly claimant: Claimant
      /** The clients that the machine will trust. */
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

/** Returns the state's current outage; undefined while the coordinator is reachable. */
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

/** Returns when the state next needs a `tick`, in monotonic ms; undefined if it needs none. */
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
