import { type Static, Type } from 'typebox'
import { AccountId, Login } from '../accounts/accounts.ts'
import { BaseVersion, Client, Keyring, MAX_CLIENTS, PartyKeys, StatementText } from '../accounts/keyring.ts'
import { Audience } from '../accounts/sharing.ts'
import { MachineId } from './machines.ts'

/*
 * To apply contexts to another user's machine, a guest needs both the `use` right at the coordinator and a key that one
 * of the owner's clients has signed for that machine. The machine verifies the keys itself, so the coordinator alone
 * cannot grant access.
 */

/** Maximum number of guests per machine. */
export const MAX_GUESTS = 200

/** A user who may apply contexts to another user's machine, with their clients' keys. */
export const Guest = Type.Object({
  accountId: AccountId,
  login: Login,
  clients: Type.Array(PartyKeys, { minItems: 1, maxItems: MAX_CLIENTS }),
})
export type Guest = Static<typeof Guest>

/**
 * A machine's guest list, signed by one of its owner's clients. The machine accepts only higher versions, and honors a
 * list as long as it trusts the signer.
 */
export const MachineAccess = Type.Object({
  /** The owner. */
  accountId: AccountId,
  machineId: MachineId,
  version: Type.Integer({ minimum: 1 }),
  guests: Type.Array(Guest, { maxItems: MAX_GUESTS }),
  /** The guest who is the recipient of a pending ownership transfer. */
  heir: Type.Optional(AccountId),
})
export type MachineAccess = Static<typeof MachineAccess>

/** A signed access list as base64url, large enough for about a thousand keys. */
export const AccessText = Type.String({ pattern: '^[A-Za-z0-9_-]+$', maxLength: 200_000, description: 'base64url' })

/**
 * A user with the `use` right on a machine, and all their current clients. Members of an identity provider's group
 * appear only after requesting access (`PUT /machines/{id}/access-request`).
 */
export const MachineUser = Type.Object({
  accountId: AccountId,
  login: Login,
  /** The shares that grant the right: the user's own name, or groups they belong to. */
  through: Type.Array(Audience),
  /** True if the user is the recipient of a pending ownership transfer. */
  isHeir: Type.Boolean(),
  /** True if the owner has declined to admit the user's new clients. Cleared when the user requests access again. */
  isDeclined: Type.Optional(Type.Literal(true)),
  /** Empty until the user has opened a machine's page. */
  clients: Type.Array(Client, { maxItems: MAX_CLIENTS }),
})
export type MachineUser = Static<typeof MachineUser>

/** `GET /machines/{id}/access`: owner only. */
export const StoredAccess = Type.Object({
  /** The statement's version, or a later one that the machine has seen; 0 before the first. */
  version: Type.Integer({ minimum: 0 }),
  statement: Type.Optional(AccessText),
  users: Type.Array(MachineUser, { maxItems: MAX_GUESTS }),
})
export type StoredAccess = Static<typeof StoredAccess>

/** `PUT /machines/{id}/access`: must be based on the version that `GET` returns (409 `keyring-changed`). */
export const AccessChange = Type.Object({
  version: Type.Integer({ minimum: 1 }),
  /** The base version, if it is not `version - 1`. */
  after: Type.Optional(BaseVersion),
  statement: AccessText,
})
export type AccessChange = Static<typeof AccessChange>

/**
 * Accepts the ownership of a machine. It is signed by one of the recipient's clients that the transfer names. From then
 * on, the machine accepts orders only from this keyring.
 */
export const TakeOver = Type.Object({
  machineId: MachineId,
  /** Version of the `MachineAccess` that proposes the transfer. */
  transferVersion: Type.Integer({ minimum: 1 }),
  keyring: Keyring,
})
export type TakeOver = Static<typeof TakeOver>

/** `POST /machines/{id}/owner`: a signed `TakeOver`, plus the machine's keys for the new owner's other clients. */
export const NewMachineOwner = Type.Object({ statement: StatementText, keys: StatementText })
export type NewMachineOwner = Static<typeof NewMachineOwner>

/** Proof of an ownership transfer: the signed access list that proposes it, and the recipient's acceptance. */
export const OwnershipTransfer = Type.Object({ accessList: AccessText, takeOver: StatementText })
export type OwnershipTransfer = Static<typeof OwnershipTransfer>
