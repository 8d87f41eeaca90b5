import { type Static, Type } from 'typebox'
import { StatementText } from '../accounts/keyring.ts'
import { DisplayName, idSchema, Timestamp } from '../common.ts'

export const MachineId = idSchema('mch')

/**
 * The state of a paired machine: `paired` (no context yet), `applying`, `configured` (the last apply succeeded),
 * `partial` (its context is only partly applied) or `failed` (the last apply failed, whether or not it could be rolled
 * back).
 */
export const MachineState = Type.Union([
  Type.Literal('paired'),
  Type.Literal('applying'),
  Type.Literal('configured'),
  Type.Literal('partial'),
  Type.Literal('failed'),
])
export type MachineState = Static<typeof MachineState>

/** A context's name and version as the machine reports them. `id` is set if it came from the coordinator. */
export const ContextReference = Type.Object({
  id: Type.Optional(Type.String({ maxLength: 40 })),
  name: Type.String({ maxLength: 100 }),
  version: Type.Optional(Type.Integer({ minimum: 1 })),
  /** SHA-256 of the plain text, hex. */
  digest: Type.String({ pattern: '^[0-9a-f]{64}$', description: 'a SHA-256 hash in hexadecimal' }),
})
export type ContextReference = Static<typeof ContextReference>

/**
 * A machine's context as the coordinator knows it. The digest is omitted, because anyone with the database could use it
 * to guess a sealed text or its parameter values.
 */
export const ReportedContext = Type.Omit(ContextReference, ['digest'])
export type ReportedContext = Static<typeof ReportedContext>

/** Statistics of the last apply. It has no free text, which might contain secrets. */
export const ApplySummary = Type.Object({
  finishedAt: Timestamp,
  outcome: Type.Union([
    Type.Literal('applied'),
    Type.Literal('unchanged'),
    /** The changes were kept, but a step failed or a check did not pass. The next apply tries that again. */
    Type.Literal('partial'),
    Type.Literal('rolled-back'),
    Type.Literal('rollback-failed'),
    Type.Literal('refused'),
    /** The owner undid the last apply. */
    Type.Literal('undone'),
    /** Some cluster values are not known yet. The machine applies the context automatically once they are. */
    Type.Literal('waiting'),
  ]),
  changes: Type.Integer({ minimum: 0 }),
  warnings: Type.Integer({ minimum: 0 }),
  /** Steps that failed or could not be attempted, and parts of the context with errors. */
  notDone: Type.Integer({ minimum: 0 }),
  /** Steps that are deliberately not run on this machine. They are not failures. @default 0 */
  skipped: Type.Optional(Type.Integer({ minimum: 0 })),
  /** True if the context says how it is used, which a client can then request from the machine. */
  hasUsage: Type.Optional(Type.Boolean()),
  durationMs: Type.Integer({ minimum: 0 }),
  errorCode: Type.Optional(Type.String({ maxLength: 100 })),
  /** The start time of an interrupted apply; see `interruptedApply`. */
  startedAt: Type.Optional(Timestamp),
})
export type ApplySummary = Static<typeof ApplySummary>

/** How an order that changes a machine has ended. The coordinator can read it, like the summary in a status. */
export const ChangeResult = Type.Pick(ApplySummary, ['outcome', 'errorCode'])
export type ChangeResult = Static<typeof ChangeResult>

/** Why the coordinator has not delivered a new version of its context to a machine yet. */
export const PendingRollout = Type.Object({
  version: Type.Integer({ minimum: 1 }),
  /** The machine that got the version first, or the one on which it failed. */
  canary: Type.Object({ id: MachineId, name: DisplayName }),
  /** Set if the update failed there, which has stopped the rollout. */
  failure: Type.Optional(ChangeResult),
})
export type PendingRollout = Static<typeof PendingRollout>

/** The id of a `PinRequest`. */
export const PinRequestId = idSchema('req')

/**
 * A machine's response to a PIN request. `shown`: the PIN is on its console. `had-context`: a context was applied
 * before, so only root can get a PIN. `too-often`: rate limited.
 */
export const PinRequestOutcome = Type.Union([
  Type.Literal('shown'),
  Type.Literal('had-context'),
  Type.Literal('too-often'),
])
export type PinRequestOutcome = Static<typeof PinRequestOutcome>

/** The status that a machine reports with each exchange. */
export const MachineStatus = Type.Object({
  state: MachineState,
  hostname: Type.String({ maxLength: 253 }),
  addresses: Type.Array(Type.String({ maxLength: 64 }), { maxItems: 16 }),
  agentVersion: Type.String({ maxLength: 50 }),
  /** True for a registered computer, which runs VMs for its owner and never applies a context to itself. */
  isComputer: Type.Optional(Type.Boolean()),
  context: Type.Optional(ReportedContext),
  /** True if it applies new versions of this context automatically. */
  isFollowing: Type.Optional(Type.Boolean()),
  lastApply: Type.Optional(ApplySummary),
  /** Whether it accepts PIN requests, and the outcome of the last one. Absent for a computer, and until the first report. */
  pinRequests: Type.Optional(
    Type.Object({
      isAccepted: Type.Boolean(),
      last: Type.Optional(Type.Object({ id: PinRequestId, outcome: PinRequestOutcome })),
    }),
  ),
  /** Set during an apply. */
  progress: Type.Optional(Type.Object({ done: Type.Integer({ minimum: 0 }), total: Type.Integer({ minimum: 0 }) })),
})
export type MachineStatus = Static<typeof MachineStatus>

/** A machine as seen by its owner. */
export const Machine = Type.Object({
  id: MachineId,
  name: DisplayName,
  pairedAt: Timestamp,
  lastSeenAt: Timestamp,
  /** True if it was seen within the last 90 seconds. */
  isOnline: Type.Boolean(),
  status: MachineStatus,
  /** A signed `MachineKeys`. Without it, the machine accepts no orders until its owner pairs it again. */
  keys: Type.Optional(StatementText),
  rollout: Type.Optional(PendingRollout),
  /** Set if several copies of its disk have run at once, with their addresses. It then gets no orders. */
  copies: Type.Optional(Type.Object({ addresses: Type.Array(Type.String()) })),
})
export type Machine = Static<typeof Machine>

/** `PATCH /machines/{id}` (If-Match required). */
export const MachineChange = Type.Object({ name: DisplayName })
export type MachineChange = Static<typeof MachineChange>

/**
 * Response to `PUT /machines/{id}/pin-request`, which makes the machine show a PIN on its console so that its owner can
 * add another client. The outcome appears in the machine's status under this id. Repeating the call before the machine
 * responds returns the same request.
 */
export const PinRequest = Type.Object({
  id: PinRequestId,
  /** The request is not delivered after this time. */
  expiresAt: Timestamp,
})
export type PinRequest = Static<typeof PinRequest>

/** A machine that has not reported for this long is shown as offline. */
export const MACHINE_SILENT_AFTER_MS = 90_000
