import { type Static, Type } from 'typebox'
import { AccountId, Login } from '../accounts/accounts.ts'
import { GroupId } from '../accounts/groups.ts'
import { BaseVersion, MAX_CLIENTS, PartyKeys } from '../accounts/keyring.ts'
import { Audience } from '../accounts/sharing.ts'
import { Timestamp } from '../common.ts'
import { AccessText, CloudId, MAX_CLOUD_USERS } from './cloud-agents.ts'
import { CloudAllowance } from './clouds.ts'

/*
 * A cloud agent grants access to the users in its configuration file and to those on a list signed by one of the
 * owner's clients. The agent verifies that signature itself, so the coordinator, which only relays the list, cannot
 * grant access.
 */

/** A user, or a group treated as one user, with its allowance. */
export const SignedUser = Type.Object({
  account: Audience,
  /** The account or group that had the name when access was granted. Identity provider groups have no id. */
  id: Type.Optional(Type.Union([AccountId, GroupId])),
  allowance: CloudAllowance,
  /** When these limits were granted, by the signer's clock. */
  since: Type.Optional(Timestamp),
})
export type SignedUser = Static<typeof SignedUser>

/**
 * The access list of one cloud. Its agent accepts only higher versions, and honors a list as long as it trusts the
 * signer.
 */
export const CloudAccess = Type.Object({
  /** The owner. */
  accountId: AccountId,
  cloudId: CloudId,
  version: Type.Integer({ minimum: 1 }),
  users: Type.Array(SignedUser, { maxItems: MAX_CLOUD_USERS }),
})
export type CloudAccess = Static<typeof CloudAccess>

/** `PUT /clouds/{id}/access`: must be based on the version that `GET` returns (409 `keyring-changed`). */
export const AccessChange = Type.Object({
  version: Type.Integer({ minimum: 1 }),
  /** The base version, if it is not `version - 1`. */
  after: Type.Optional(BaseVersion),
  statement: AccessText,
})
export type AccessChange = Static<typeof AccessChange>
/** `GET /clouds/{id}/access?with=NAME`: also resolves a user or group name (404 `unknown-person`). */
export const CloudAccessQuery = Type.Object({ with: Type.Optional(Audience) })

/** A resolved name: a user with their clients' keys, or a group. */
export const FoundUser = Type.Object({
  account: Audience,
  id: Type.Optional(Type.Union([AccountId, GroupId])),
  clients: Type.Optional(Type.Array(PartyKeys, { maxItems: MAX_CLIENTS })),
})
export type FoundUser = Static<typeof FoundUser>

/** A user who has declined access to a cloud. */
export const DeclinedCloud = Type.Object({
  accountId: AccountId,
  login: Login,
})
export type DeclinedCloud = Static<typeof DeclinedCloud>

/** Response to `GET /clouds/{id}/access`; owner only. */
export const StoredCloudAccess = Type.Object({
  /** The statement's version, or a later one that the agent has; 0 before the first. */
  version: Type.Integer({ minimum: 0 }),
  /** A signed `CloudAccess`. */
  statement: Type.Optional(AccessText),
  /** Absent if empty. An entry is dropped once the user is no longer on the list. */
  declined: Type.Optional(Type.Array(DeclinedCloud)),
  found: Type.Optional(FoundUser),
})
export type StoredCloudAccess = Static<typeof StoredCloudAccess>
