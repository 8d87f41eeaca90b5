import { type Static, Type } from 'typebox'
import { AccountId, Login } from './accounts.ts'
import { BaseVersion, Client, Keyring, MAX_CLIENTS, PartyKeys, StatementText } from './keyring.ts'
import { MachineId } from './machines.ts'
import { Audience } from './sharing.ts'

/*
 * Who may apply contexts to a machine of somebody else needs two things: the right to use it, at the coordinator, and a key
 * that a client of the owner has signed for this machine. The machine checks the keys itself, so the coordinator alone can give
 * access to nobody.
 */

/** People whom one machine may know beside its owner. */
export const MAX_GUESTS = 200

/** Somebody whom the owner of a machine lets apply contexts, with the keys of her browsers and command lines. */
export const Guest = Type.Object({
  accountId: AccountId,
  login: Login,
  clients: Type.Array(PartyKeys, { minItems: 1, maxItems: MAX_CLIENTS }),
})
export type Guest = Static<typeof Guest>

/**
 * The guests of one machine, as a client of its owner signs them. The machine takes a higher version than it has, and believes
 * it as long as it knows the signer.
 */
export const MachineAccess = Type.Object({
  /** The owner. */
  accountId: AccountId,
  machineId: MachineId,
  version: Type.Integer({ minimum: 1 }),
  guests: Type.Array(Guest, { maxItems: MAX_GUESTS }),
  /** The guest to whom the owner offers the machine. */
  heir: Type.Optional(AccountId),
})
export type MachineAccess = Static<typeof MachineAccess>

/** A signed `MachineAccess`, base64url: about a thousand keys. */
export const AccessText = Type.String({ pattern: '^[A-Za-z0-9_-]+$', maxLength: 200_000, description: 'base64url' })

/**
 * Somebody who may use a machine at the coordinator, with all clients that she has now. Of the group of an identity provider, those
 * who have asked for it (`PUT /machines/{id}/access-request`).
 */
export const MachineUser = Type.Object({
  accountId: AccountId,
  login: Login,
  /** With whom the machine is shared, so that she may: her own name, or groups in which she is. */
  through: Type.Array(Audience),
  /** The machine is offered to her. */
  isHeir: Type.Boolean(),
  /** The owner does not want to let her new clients in, until she asks again. */
  isDeclined: Type.Optional(Type.Literal(true)),
  /** Empty before she has opened a page of a machine. */
  clients: Type.Array(Client, { maxItems: MAX_CLIENTS }),
})
export type MachineUser = Static<typeof MachineUser>

/** `GET /machines/{id}/access`, for its owner. */
export const StoredAccess = Type.Object({
  /** Of the statement, or a later one that the machine has seen; 0 before the first. */
  version: Type.Integer({ minimum: 0 }),
  statement: Type.Optional(AccessText),
  users: Type.Array(MachineUser, { maxItems: MAX_GUESTS }),
})
export type StoredAccess = Static<typeof StoredAccess>

/** `PUT /machines/{id}/access`: it must be based on the version that `GET` tells (409 `keyring-changed`). */
export const AccessChange = Type.Object({
  version: Type.Integer({ minimum: 1 }),
  /** Version on which it is based, if that is not the one below. */
  after: Type.Optional(BaseVersion),
  statement: AccessText,
})
export type AccessChange = Static<typeof AccessChange>

/**
 * The heir of a machine takes it over, signed by one of her clients that the offer names. From then on the machine obeys this
 * keyring, and nobody else.
 */
export const TakeOver = Type.Object({
  machineId: MachineId,
  /** Version of the `MachineAccess` that offers it. */
  offer: Type.Integer({ minimum: 1 }),
  keyring: Keyring,
})
export type TakeOver = Static<typeof TakeOver>

/** `POST /machines/{id}/owner`: a signed `TakeOver`, and the keys of the machine for the other clients of the new owner. */
export const NewMachineOwner = Type.Object({ statement: StatementText, keys: StatementText })
export type NewMachineOwner = Static<typeof NewMachineOwner>

/** What a machine gets when it has another owner: the offer and its acceptance. */
export const HandOver = Type.Object({ offer: AccessText, takeOver: StatementText })
export type HandOver = Static<typeof HandOver>
