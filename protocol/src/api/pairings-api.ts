import type { Static, TSchema } from 'typebox'
import { API_BASE } from '../wire/common.ts'
import {
  Claim,
  CompletedPairing,
  IssuedPairing,
  Mailbox,
  type NewMessage,
  type NewPairing,
  type PairingState,
  PostedMessage,
  type RejectClaim,
} from '../wire/machines/pairings.ts'
import type { CallOptions, Requester } from './requester.ts'

/** Long-poll options for a mailbox. */
export interface MailboxOptions extends CallOptions {
  /** Highest sequence seen. */
  readonly after?: number
  /** Maximum wait for a message or a state change, at most 25000. */
  readonly waitMs?: number
  /** The last known state. The call returns immediately if the state differs. */
  readonly state?: PairingState
  /** The claim id. Only the claimant sends it. */
  readonly claim?: string
}

/** Both sides of pairing. The agent authenticates with the pairing's token, the claimant with their own. */
export interface PairingsApi {
  /** Agent, without a token: starts a pairing and returns its locator. */
  issue(pairing: NewPairing, options?: CallOptions): Promise<IssuedPairing>
  /** Agent: invalidates the PIN. */
  burn(pairingId: string, options?: CallOptions): Promise<void>
  /** Agent: the handshake of this claim failed. */
  rejectClaim(pairingId: string, rejection: RejectClaim, options?: CallOptions): Promise<void>
  /** Agent: the claimant has proved the PIN and owns the machine from now on. @throws {ApiError} claim-ended */
  complete(pairingId: string, claimId: string, options?: CallOptions): Promise<CompletedPairing>
  /** Claimant: claims the pairing with this locator. @throws {ApiError} pin-unknown, slow-down */
  claim(locator: string, options?: CallOptions): Promise<Claim>
  /** Claimant: abandons the claim. */
  unclaim(pairingId: string, claimId: string, options?: CallOptions): Promise<void>
  /** Both: fetches the other side's messages and the state, waiting up to `waitMs`. */
  messages(pairingId: string, options?: MailboxOptions): Promise<Mailbox>
  /** Both: posts a message and returns its sequence number. @throws {ApiError} claim-ended, mailbox-full */
  post(pairingId: string, message: NewMessage, options?: MailboxPostOptions): Promise<Static<typeof PostedMessage>>
}

/** Identifies the sender of a message. */
export interface MailboxPostOptions extends CallOptions {
  /** The claim id. Only the claimant sends it. */
  readonly claim?: string
}

const PATH = `${API_BASE}/pairings`

/** `PairingsApi` over a requester. */
export function createPairingsApi({ send, run }: Requester): PairingsApi {
  const pathOf = (pairingId: string, rest = '') => `${PATH}/${encodeURIComponent(pairingId)}${rest}`
  const post = async <S extends TSchema>(path: string, body: unknown, response: S, options: CallOptions = {}) =>
    (await send({ ...options, method: 'POST', path, body, response })).value
  return {
    issue: (pairing, options) => post(PATH, pairing, IssuedPairing, options),
    async burn(pairingId, options) {
      await run({ ...options, method: 'DELETE', path: pathOf(pairingId) })
    },
    async rejectClaim(pairingId, body, options) {
      await run({ ...options, method: 'POST', path: pathOf(pairingId, '/reject-claim'), body })
    },
    complete: (pairingId, claimId, options) =>
      post(pathOf(pairingId, '/complete'), { claimId }, CompletedPairing, options),
    claim: (locator, options) => post(`${PATH}/claim`, { locator }, Claim, options),
    async unclaim(pairingId, claim, options) {
      await run({ ...options, method: 'DELETE', path: pathOf(pairingId, '/claim'), query: { claim } })
    },
    async messages(pairingId, { signal, ...query } = {}) {
      const path = pathOf(pairingId, '/messages')
      const extraMs = query.waitMs ?? 0
      const request = { signal, method: 'GET', path, query: { ...query }, extraMs, response: Mailbox } as const
      return (await send(request)).value
    },
    async post(pairingId, body, { signal, claim } = {}) {
      const path = pathOf(pairingId, '/messages')
      return (await send({ signal, method: 'POST', path, query: { claim }, body, response: PostedMessage })).value
    },
  }
}
