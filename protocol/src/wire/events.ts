import { type Static, Type } from 'typebox'
import { Timestamp } from './common.ts'

/**
 * Types of the append-only event log. `GET /events` streams those of the asking account as server-sent events:
 * `id` is the sequence in the log, `event` the type, `data` this JSON; `Last-Event-ID` (or ?after=) replays, `event:
 * resync` when that is too old.
 */
export const EventType = Type.Union([
  Type.Literal('account-created'),
  Type.Literal('password-changed'),
  Type.Literal('account-deleted'),
  /** It operates the coordinator, or does no longer: `data` has `isOperator` and `reason`. */
  Type.Literal('operator-changed'),
  /** Somebody at an identity provider can sign in to the account from now on, or no longer. */
  Type.Literal('identity-linked'),
  Type.Literal('identity-removed'),
  Type.Literal('session-started'),
  Type.Literal('session-ended'),
  Type.Literal('token-created'),
  Type.Literal('token-revoked'),
  Type.Literal('context-created'),
  Type.Literal('context-changed'),
  Type.Literal('context-version-published'),
  Type.Literal('context-deleted'),
  /** A version is in the market now, or no longer: `data` has `name`, `version` and `isPublished`. */
  Type.Literal('market-changed'),
  /** What somebody may do with a thing is different now: `data` has `name`, `owner`, `with` and `right`, null when it has ended. */
  Type.Literal('share-changed'),
  /** Somebody has taken over a thing: `data` has `name`, `from` and `to`. */
  Type.Literal('owner-changed'),
  /** Somebody has joined or left a group, or it is new or gone: `data` has `name`, `change` and `member`. */
  Type.Literal('group-changed'),
  Type.Literal('pairing-claimed'),
  Type.Literal('pairing-rejected'),
  Type.Literal('pairing-completed'),
  Type.Literal('machine-status'),
  Type.Literal('machine-renamed'),
  Type.Literal('machine-forgotten'),
  /** Its owner wants to see a PIN on its console. */
  Type.Literal('machine-pin-requested'),
  /** Its owner's other clients, or guests, can give it orders now, or no longer. */
  Type.Literal('machine-keys'),
  /** A machine has taken an order, or has said its last word to it: `data` has `orderId` and `state`. */
  Type.Literal('machine-order'),
  /** The list of clients that may give orders. */
  Type.Literal('keyring-changed'),
  Type.Literal('cluster-created'),
  Type.Literal('cluster-changed'),
  Type.Literal('cluster-deleted'),
  Type.Literal('machine-authorized'),
  Type.Literal('member-revoked'),
  /** Members, connections or answers are others than before; at most one in a few seconds. */
  Type.Literal('cluster-mesh'),
  /** Of a cluster: its next revision, or news of an agent about it. `data` has `name` and `revision`. */
  Type.Literal('deployment-changed'),
  /** Nothing is left of its machines. */
  Type.Literal('deployment-ended'),
  Type.Literal('cloud-created'),
  /** Switched on or off, given a new token, or its agent tells something new of itself. */
  Type.Literal('cloud-changed'),
  Type.Literal('cloud-deleted'),
  Type.Literal('cloud-enrolled'),
  Type.Literal('cloud-online'),
  Type.Literal('cloud-offline'),
])
export type EventType = Static<typeof EventType>

/** One line of the log; it is the audit log too, so `data` holds ids and names, never contents or secrets. */
export const Event = Type.Object({
  sequence: Type.Integer({ minimum: 1 }),
  at: Timestamp,
  type: EventType,
  /** Id of what it is about. */
  subject: Type.String(),
  /** Account or machine that caused it. */
  actor: Type.String(),
  data: Type.Record(Type.String(), Type.Unknown()),
})
export type Event = Static<typeof Event>
