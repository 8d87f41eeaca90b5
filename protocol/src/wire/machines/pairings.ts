import { type Static, Type } from 'typebox'
import { AccountId } from '../accounts/accounts.ts'
import { idSchema, Timestamp } from '../common.ts'
import { MachineId } from './machines.ts'

export const PairingId = idSchema('pair')
export const ClaimId = idSchema('clm')

/** The first 4 letters of the PIN, which identify the pairing. The other 4 are the secret and are never sent. */
export const Locator = Type.String({
  pattern: '^[BCDFGHJKLMNPQRSTVWXZ]{4}$',
  description: 'the first four letters of a PIN',
})

/** How long a PIN is valid. The agent also derives its clock skew from the expiry time that the coordinator returns. */
export const PIN_TTL_MS = 15 * 60_000

/** Raw 32-byte Ed25519 public key of the agent, base64url. */
export const AgentPublicKey = Type.String({
  pattern: '^[A-Za-z0-9_-]{43}$',
  description: '32 bytes as base64url',
})

/** Details that help a user recognize an unpaired machine. */
export const MachineFacts = Type.Object({
  hostname: Type.String({ maxLength: 253 }),
  os: Type.String({ maxLength: 200 }),
  architecture: Type.String({ maxLength: 50 }),
  cpus: Type.Integer({ minimum: 1, maximum: 100_000 }),
  memoryMiB: Type.Integer({ minimum: 1, maximum: 100_000_000 }),
  addresses: Type.Array(Type.String({ maxLength: 64 }), { maxItems: 16 }),
  mac: Type.Optional(Type.String({ maxLength: 64 })),
  machineUuid: Type.Optional(Type.String({ maxLength: 64 })),
  image: Type.Optional(Type.String({ maxLength: 200 })),
  agentVersion: Type.String({ maxLength: 50 }),
  bootedAt: Timestamp,
  /** See `MachineStatus`. */
  isComputer: Type.Optional(Type.Boolean()),
})
export type MachineFacts = Static<typeof MachineFacts>

/**
 * `POST /pairings` from an unpaired agent, without sign-in. If a paired machine sends its token, only its owner can
 * claim the PIN, to add another client; owner, name and context are unchanged.
 */
export const NewPairing = Type.Object({ facts: MachineFacts, agentPublicKey: AgentPublicKey })
export type NewPairing = Static<typeof NewPairing>

/** Response to `POST /pairings` (201). `agentToken` is the agent's bearer token for this pairing only. */
export const IssuedPairing = Type.Object({
  pairingId: PairingId,
  locator: Locator,
  agentToken: Type.String(),
  /** `PIN_TTL_MS` after issue. */
  expiresAt: Timestamp,
  /** The URL for entering the PIN, to show on the console. The scheme is omitted if it is https. */
  verificationUrl: Type.String(),
})
export type IssuedPairing = Static<typeof IssuedPairing>

/**
 * `waiting` for a claim, `claimed` by one account (the handshake must follow within 2 minutes), `completed`, `burned`
 * by the machine (after 3 wrong PINs, or for a new PIN), or `expired`.
 */
export const PairingState = Type.Union([
  Type.Literal('waiting'),
  Type.Literal('claimed'),
  Type.Literal('completed'),
  Type.Literal('burned'),
  Type.Literal('expired'),
])
export type PairingState = Static<typeof PairingState>

/**
 * `POST /pairings/claim` from a signed-in user. Unknown, expired, used and already claimed PINs all yield 404
 * `pin-unknown`.
 */
export const NewClaim = Type.Object({ locator: Locator })
export type NewClaim = Static<typeof NewClaim>

/** Response to a claim (201): the details that the user confirms, and that the handshake is bound to. */
export const Claim = Type.Object({
  claimId: ClaimId,
  pairingId: PairingId,
  facts: MachineFacts,
  agentPublicKey: AgentPublicKey,
  /** The source address of the agent's PIN request, as seen by the coordinator. */
  seenFrom: Type.String(),
  accountId: AccountId,
  expiresAt: Timestamp,
})
export type Claim = Static<typeof Claim>

/** Maximum length of a mailbox message body (base64url). An encrypted 1 MiB context fits. */
export const MAX_MESSAGE_CHARS = 2_000_000

/**
 * `POST /pairings/{id}/messages` (with the agent token, or by the claimant with `?claim=clm_…`). The coordinator stores
 * and forwards bodies but cannot read them. At most 200 messages and 8 MB per claim.
 */
export const NewMessage = Type.Object({
  claimId: ClaimId,
  body: Type.String({ maxLength: MAX_MESSAGE_CHARS, pattern: '^[A-Za-z0-9_-]*$', description: 'base64url' }),
})
export type NewMessage = Static<typeof NewMessage>

/** Response to a posted message (201). */
export const PostedMessage = Type.Object({ sequence: Type.Integer({ minimum: 1 }) })

/** Why an agent ended a claim. */
export const RejectionReason = Type.Union([
  Type.Literal('wrong-pin'),
  Type.Literal('protocol'),
  Type.Literal('declined'),
])
export type RejectionReason = Static<typeof RejectionReason>

/** One message, numbered from 1 within the pairing. */
export const MailboxMessage = Type.Object({
  sequence: Type.Integer({ minimum: 1 }),
  claimId: ClaimId,
  body: Type.String(),
})
export type MailboxMessage = Static<typeof MailboxMessage>

/**
 * `GET /pairings/{id}/messages?after=N&waitMs=M` (long poll, M ≤ 25000): the other side's messages after sequence N,
 * and the state. Returns immediately if there is a message or the state differs from `?state=`.
 */
export const Mailbox = Type.Object({
  state: PairingState,
  /** For the agent, while the pairing is claimed: the claimant, according to the coordinator. */
  claimant: Type.Optional(Type.Object({ claimId: ClaimId, accountId: AccountId, login: Type.String() })),
  /** For a claimant: why the claim ended without completing. `state` is then `waiting`. */
  claimEnd: Type.Optional(
    Type.Union([
      Type.Literal('wrong-pin'),
      Type.Literal('protocol'),
      Type.Literal('declined'),
      Type.Literal('given-up'),
      Type.Literal('timed-out'),
    ]),
  ),
  messages: Type.Array(MailboxMessage),
})
export type Mailbox = Static<typeof Mailbox>

/** Query of the long poll; `claim` is for the claimant. */
export const MailboxQuery = Type.Object({
  claim: Type.Optional(ClaimId),
  after: Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER, default: 0 }),
  waitMs: Type.Integer({ minimum: 0, maximum: 25_000, default: 0 }),
  state: Type.Optional(PairingState),
})

/**
 * `POST /pairings/{id}/reject-claim` from the agent: this claim's handshake failed, and the pairing is `waiting` again.
 * `wrong-pin` counts against the claimant's rate limit. The agent burns a pairing with `DELETE /pairings/{id}`; the
 * claimant abandons a claim with `DELETE /pairings/{id}/claim`.
 */
export const RejectClaim = Type.Object({
  claimId: ClaimId,
  reason: RejectionReason,
})
export type RejectClaim = Static<typeof RejectClaim>

/** `POST /pairings/{id}/complete` by the agent after key confirmation: the claimant becomes the machine's owner. */
export const CompletePairing = Type.Object({ claimId: ClaimId })
export type CompletePairing = Static<typeof CompletePairing>

/** Response to a completion (201). Repeating it for the same claim returns the same machine with a fresh token. */
export const CompletedPairing = Type.Object({
  machineId: MachineId,
  /**
   * The token (`msm_…`) for `/machines/self/…`. Absent if the machine requested the PIN with its existing token, which
   * stays valid.
   */
  machineToken: Type.Optional(Type.String()),
  owner: Type.Object({ accountId: AccountId, login: Type.String() }),
})
export type CompletedPairing = Static<typeof CompletedPairing>
