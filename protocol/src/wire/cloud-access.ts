import { type Static, Type } from 'typebox'
import { AccountId, Login } from './accounts.ts'
import { CloudId, MAX_CLOUD_USERS } from './cloud-agents.ts'
import { CloudAllowance } from './clouds.ts'
import { Keyring, MAX_CLIENTS, PartyKeys, StatementText } from './keyring.ts'
import { AccessText, Guest } from './machine-access.ts'
import { Audience } from './sharing.ts'

/*
 * The agent of a cloud lets those use it whom its own file names, and those on a list that a client of the owner has signed. It
 * checks the signature itself, so the coordinator, which passes the list on, can open a cloud to nobody.
 */

/** A person, or a group as one user, with what its machines may take. */
export const SignedUser = Type.Object({
  account: Audience,
  /** Of a person: the name may be somebody else's one day. */
  id: Type.Optional(AccountId),
  allowance: CloudAllowance,
})
export type SignedUser = Static<typeof SignedUser>

/** Who may use one cloud. Its agent takes a higher version than it has, and believes it as long as it knows the signer. */
export const CloudAccess = Type.Object({
  /** The owner. */
  accountId: AccountId,
  cloudId: CloudId,
  version: Type.Integer({ minimum: 1 }),
  users: Type.Array(SignedUser, { maxItems: MAX_CLOUD_USERS }),
  /** To whom the owner offers the cloud, with the keys of her browsers and command lines. */
  heir: Type.Optional(Guest),
})
export type CloudAccess = Static<typeof CloudAccess>

/** `GET /clouds/{id}/access?with=NAME`: also finds whom a name stands for (404 `unknown-person`). */
export const CloudAccessQuery = Type.Object({ with: Type.Optional(Audience) })

/** Whom a name stands for: a person, with the keys of her clients, or a group. */
export const FoundUser = Type.Object({
  account: Audience,
  id: Type.Optional(AccountId),
  clients: Type.Optional(Type.Array(PartyKeys, { maxItems: MAX_CLIENTS })),
})
export type FoundUser = Static<typeof FoundUser>

/** Somebody who does not want to use a cloud, or to become its owner. */
export const DeclinedCloud = Type.Object({
  accountId: AccountId,
  login: Login,
  right: Type.Union([Type.Literal('use'), Type.Literal('own')]),
})
export type DeclinedCloud = Static<typeof DeclinedCloud>

/** Its answer, for the owner of the cloud. */
export const StoredCloudAccess = Type.Object({
  /** Of the statement, or a later one that the agent has; 0 before the first. */
  version: Type.Integer({ minimum: 0 }),
  /** A signed `CloudAccess`. */
  statement: Type.Optional(AccessText),
  /** Left out when there is nobody. It is forgotten once the owner names them no more. */
  declined: Type.Optional(Type.Array(DeclinedCloud)),
  found: Type.Optional(FoundUser),
})
export type StoredCloudAccess = Static<typeof StoredCloudAccess>

/**
 * The heir of a cloud takes it over, signed by one of her clients that the offer names (purpose `take-over`). From then on its agent
 * believes lists that these clients sign, and no others.
 */
export const CloudTakeOver = Type.Object({
  cloudId: CloudId,
  /** Version of the `CloudAccess` that offers it. */
  offer: Type.Integer({ minimum: 1 }),
  keyring: Keyring,
})
export type CloudTakeOver = Static<typeof CloudTakeOver>

/** `POST /clouds/{id}/owner`: a signed `CloudTakeOver`. */
export const NewCloudOwner = Type.Object({ statement: StatementText })
export type NewCloudOwner = Static<typeof NewCloudOwner>
