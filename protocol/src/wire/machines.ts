import { type Static, Type } from 'typebox'
import { Login } from './accounts.ts'
import { DisplayName, idSchema, Timestamp } from './common.ts'
import { EntryNotice } from './entry-notices.ts'
import { SigningKey, StatementText } from './keyring.ts'
import { SHARED_FIELDS } from './sharing.ts'

export const MachineId = idSchema('mch')

/**
 * State of a paired machine: `paired` without a context yet · `applying` · `configured` (last apply succeeded) ·
 * `failed` (last apply failed and was rolled back, or could not be) .
 */
export const MachineState = Type.Union([
  Type.Literal('paired'),
  Type.Literal('applying'),
  Type.Literal('configured'),
  Type.Literal('failed'),
])
export type MachineState = Static<typeof MachineState>

/** Name and version of a context as the machine reports them; id when it came from the coordinator. */
export const ContextReference = Type.Object({
  id: Type.Optional(Type.String({ maxLength: 40 })),
  name: Type.String({ maxLength: 100 }),
  version: Type.Optional(Type.Integer({ minimum: 1 })),
  /** SHA-256 of the plain text, hex. */
  digest: Type.String({ pattern: '^[0-9a-f]{64}$', description: 'a SHA-256 in hexadecimal' }),
})
export type ContextReference = Static<typeof ContextReference>

/**
 * The context of a machine as its coordinator knows it. Without a digest: with one, whoever reads the coordinator's
 * database could try guesses of a sealed text, or of values that the machine has put into it.
 */
export const ReportedContext = Type.Omit(ContextReference, ['digest'])
export type ReportedContext = Static<typeof ReportedContext>

/** Numbers of the last apply; no texts, which might hold secrets. */
export const ApplySummary = Type.Object({
  finishedAt: Timestamp,
  outcome: Type.Union([
    Type.Literal('applied'),
    Type.Literal('unchanged'),
    Type.Literal('rolled-back'),
    Type.Literal('rollback-failed'),
    Type.Literal('refused'),
    /** The last apply was taken back because its owner wanted it so. */
    Type.Literal('undone'),
    /** Some values of the cluster are not known yet; the machine applies the context by itself when it does. */
    Type.Literal('waiting'),
  ]),
  changes: Type.Integer({ minimum: 0 }),
  warnings: Type.Integer({ minimum: 0 }),
  /** Those of the warnings that mean that something failed or timed out, see `hasSucceeded`. */
  failures: Type.Optional(Type.Integer({ minimum: 0 })),
  notDone: Type.Integer({ minimum: 0 }),
  durationMs: Type.Integer({ minimum: 0 }),
  errorCode: Type.Optional(Type.String({ maxLength: 100 })),
  /** Of an apply that was cut off, see `interruptedApply`: when it had begun. */
  startedAt: Type.Optional(Timestamp),
})
export type ApplySummary = Static<typeof ApplySummary>

/** Of one request for a PIN, see `PinRequest`. */
export const PinRequestId = idSchema('req')

/**
 * Answer of a machine to a page that asked for a PIN: `shown` on its console · `had-context` it shows one only to root since a
 * context was applied to it · `too-often`
 */
export const PinRequestOutcome = Type.Union([
  Type.Literal('shown'),
  Type.Literal('had-context'),
  Type.Literal('too-often'),
])
export type PinRequestOutcome = Static<typeof PinRequestOutcome>

/** Report of a machine to its coordinator, with each exchange. */
export const MachineStatus = Type.Object({
  state: MachineState,
  hostname: Type.String({ maxLength: 253 }),
  addresses: Type.Array(Type.String({ maxLength: 64 }), { maxItems: 16 }),
  agentVersion: Type.String({ maxLength: 50 }),
  context: Type.Optional(ReportedContext),
  /** It applies new versions of this context by itself. */
  isFollowing: Type.Optional(Type.Boolean()),
  lastApply: Type.Optional(ApplySummary),
  /** Whether it shows a PIN when a page asks for one, and what became of the last request. Left out by older agents. */
  pinRequests: Type.Optional(
    Type.Object({
      isAccepted: Type.Boolean(),
      last: Type.Optional(Type.Object({ id: PinRequestId, outcome: PinRequestOutcome })),
    }),
  ),
  /** It can be told that it has another owner. Left out by older agents. */
  canChangeOwner: Type.Optional(Type.Boolean()),
  /** While applying. */
  progress: Type.Optional(Type.Object({ done: Type.Integer({ minimum: 0 }), total: Type.Integer({ minimum: 0 }) })),
})
export type MachineStatus = Static<typeof MachineStatus>

/**
 * What became of the wish to apply contexts to a machine of somebody else: `waiting` for its owner · `declined`, and she may ask
 * again
 */
export const AccessRequestState = Type.Union([Type.Literal('waiting'), Type.Literal('declined')])
export type AccessRequestState = Static<typeof AccessRequestState>

/** A machine as its owner sees it, or somebody with whom it is shared. */
export const Machine = Type.Object({
  id: MachineId,
  name: DisplayName,
  pairedAt: Timestamp,
  lastSeenAt: Timestamp,
  /** Derived: seen within 90 seconds. */
  isOnline: Type.Boolean(),
  status: MachineStatus,
  /** About its context, when that is or was in the market. */
  notice: Type.Optional(EntryNotice),
  /** A signed `MachineKeys`; without one it takes no orders until its owner types a PIN of it again. */
  keys: Type.Optional(StatementText),
  ...SHARED_FIELDS,
  /** People who may use it with browsers or command lines that it does not obey yet: its owner has to let them in. */
  waiting: Type.Optional(Type.Array(Login)),
  /** Of a machine of somebody else that the account may use: those of its clients that the owner has let in. */
  admitted: Type.Optional(Type.Array(SigningKey)),
  /** Of such a machine: what its owner has said to the last request. Left out when nobody has asked, or the account was let in since. */
  accessRequest: Type.Optional(AccessRequestState),
  /** Its owner has signed that the account may take it over: the version of that `MachineAccess`. */
  offer: Type.Optional(Type.Integer({ minimum: 1 })),
})
export type Machine = Static<typeof Machine>

/** `PATCH /machines/{id}` (If-Match required). */
export const MachineChange = Type.Object({ name: DisplayName })
export type MachineChange = Static<typeof MachineChange>

/**
 * Answer to `PUT /machines/{id}/pin-request`: the machine is asked to show a PIN on its console, by which its owner makes
 * another client known to it. Whether it does is in its status, under this id. Repeated before the machine has answered, it
 * is the same request.
 */
export const PinRequest = Type.Object({
  id: PinRequestId,
  /** The machine does not get it later. */
  expiresAt: Timestamp,
})
export type PinRequest = Static<typeof PinRequest>

/** Time without a report after which a machine is shown as silent. */
export const MACHINE_SILENT_AFTER_MS = 90_000
