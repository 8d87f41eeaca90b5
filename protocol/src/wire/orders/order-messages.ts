import { type Static, Type } from 'typebox'
import { AccountId } from '../accounts/accounts.ts'
import { ParameterRecord, ParameterState } from '../contexts/parameters.ts'
import { ClusterUids, HostPlan, Loan } from '../hosts/hosting.ts'
import { ApplySummary, ContextReference, MachineId } from '../machines/machines.ts'
import { MAX_ORDER_MACHINES } from '../machines/orders.ts'
import { Usage } from '../machines/usage.ts'

/*
 * Signed and sealed messages between the owner's clients and a machine.
 *
 *   inspect ──► view                     plan, plan-undo ──► planned | refused
 *   follow, cancel ──► view | refused    apply, update ──► progress… finished | refused
 *   plan-serve, serve ──► view | refused
 *
 * Every change requires a ticket from a `view` or `planned` reply. A ticket is single-use, and any change invalidates all
 * others, so a replayed order, or one from a second browser that has not seen the change, has no effect.
 */

/** 16 random bytes as base64url. Links a reply to its order, and an order to its plan. */
export const Nonce = Type.String({ pattern: '^[A-Za-z0-9_-]{22}$' })

/** Optional parts of a view, which take extra work to collect. */
export const ViewPart = Type.Union([Type.Literal('history'), Type.Literal('undo'), Type.Literal('hardware')])
export type ViewPart = Static<typeof ViewPart>

/** The fields of a request that carries a context. */
export const Proposed = {
  context: ContextReference,
  /** The plain text, decrypted if it was sealed. */
  text: Type.String({ maxLength: 1_048_576 }),
  isStrict: Type.Boolean(),
  /** The machine stores these and merges them with the values from earlier versions. */
  parameters: Type.Optional(ParameterRecord),
}

const RiskyStep = {
  /** `rerun` runs a script again, and `erase` formats a disk that may hold data. */
  kind: Type.Enum(['rerun', 'erase']),
  /** The script's address, or the disk as the context names it. */
  subject: Type.String({ maxLength: 4096 }),
}

/** A step that could destroy data, and so needs a consent of its own. `text` says why, in full sentences. */
export const Prompt = Type.Object({ ...RiskyStep, text: Type.String() })
export type Prompt = Static<typeof Prompt>

const Decision = Type.Object({ ...RiskyStep, isYes: Type.Boolean() })
/** The owner's decision. A prompt without one stays open, and its step is not run. */
export type Decision = Static<typeof Decision>
export const Decisions = Type.Array(Decision, { maxItems: 1000 })

/** The subject of an answer for every script. There is none for every disk. */
export const ALL_SCRIPTS = '*'

/** The command line options that answer a plan's prompts. */
export interface DecisionOptions {
  readonly rerun?: boolean | undefined
  readonly erase?: readonly string[]
}

/** Converts `--rerun`, `--no-rerun` and `--erase` into answers. */
export function decisionsOf({ rerun, erase = [] }: DecisionOptions): Decision[] {
  const disks = erase.map((subject): Decision => ({ kind: 'erase', subject, isYes: true }))
  return rerun === undefined ? disks : [{ kind: 'rerun', subject: ALL_SCRIPTS, isYes: rerun }, ...disks]
}

/** Returns the answer to a prompt; undefined if there is none. */
export function decisionOn({ kind, subject }: Prompt, decisions: readonly Decision[]): boolean | undefined {
  const subjects = kind === 'rerun' ? [subject, ALL_SCRIPTS] : [subject]
  return decisions.find((decision) => decision.kind === kind && subjects.includes(decision.subject))?.isYes
}

/**
 * The requests that an order can carry.
 *
 * - `inspect`: read the machine's state
 * - `plan`: compute what a context would change. With `isForced`, it is the plan of a full repair
 * - `plan-undo`: the same for the previous context, which the machine has kept
 * - `apply`: apply the planned context
 * - `cancel`: stop the apply in progress, and roll it back
 * - `follow`: turn automatic updates of its context on or off
 * - `update`: deliver a new version to a machine that follows the context. With `onlyWithdraws`, the machine only
 *   withdraws the keys, passwords and sudo rules that this version drops, and still accepts the version afterward
 * - `plan-serve`: check whether the machine can run a worker of a cluster with these users
 * - `serve`: run the instances that a cloud agent lists; see `hosting.ts`
 */
export const OrderRequest = Type.Union([
  Type.Object({ type: Type.Literal('inspect'), parts: Type.Array(ViewPart, { maxItems: 3 }) }),
  Type.Object({ type: Type.Literal('plan'), ...Proposed, isForced: Type.Optional(Type.Boolean()) }),
  Type.Object({ type: Type.Literal('plan-undo') }),
  Type.Object({ type: Type.Literal('apply'), ticket: Nonce, decisions: Type.Optional(Decisions) }),
  Type.Object({ type: Type.Literal('cancel'), ticket: Nonce }),
  Type.Object({ type: Type.Literal('follow'), ticket: Nonce, isFollowing: Type.Boolean() }),
  Type.Object({ type: Type.Literal('update'), ...Proposed, onlyWithdraws: Type.Optional(Type.Boolean()) }),
  Type.Object({ type: Type.Literal('plan-serve'), uids: ClusterUids }),
  Type.Object({ type: Type.Literal('serve'), ticket: Nonce, loan: Loan }),
])
export type OrderRequest = Static<typeof OrderRequest>

/** A diagnostic, flattened for the wire. */
export const WireDiagnostic = Type.Object({
  severity: Type.Union([Type.Literal('error'), Type.Literal('warning'), Type.Literal('info')]),
  code: Type.String(),
  message: Type.String(),
  hint: Type.Optional(Type.String()),
  /** 0 if it applies to the whole context. */
  line: Type.Integer(),
  column: Type.Integer(),
})

/** One planned change, with secrets masked. */
export const WireChange = Type.Object({
  /** `check` is a health check, which is listed but changes nothing. */
  action: Type.Enum(['create', 'update', 'remove', 'run', 'check']),
  address: Type.String(),
  summary: Type.String(),
  /** Details, such as where an edited file is saved. */
  notes: Type.Optional(Type.Array(Type.String())),
  undo: Type.Union([Type.Literal('exact'), Type.Literal('best-effort'), Type.Literal('none')]),
})
export type WireChange = Static<typeof WireChange>

/** Step `index` (from 1) of `total` has started or ended. Resources that need no change are steps too. */
export const Progress = Type.Object({
  type: Type.Literal('progress'),
  index: Type.Integer(),
  total: Type.Integer(),
  /** Steps so far that changed something, counted as in the plan and summary. Absent while packages are downloaded. */
  changes: Type.Optional(Type.Integer()),
  address: Type.String(),
  phase: Type.Enum(['started', 'done', 'skipped', 'not-done', 'failed']),
  message: Type.Optional(Type.String()),
  /** What a long step is doing now. The step then reports `started` again. */
  detail: Type.Optional(Type.String()),
})

/** The result of an apply or undo. `report` has user-facing lines with secrets masked. */
export const Finished = Type.Object({
  type: Type.Literal('finished'),
  summary: ApplySummary,
  report: Type.Array(Type.String()),
  usage: Type.Optional(Usage),
})

/** An order as its client signs it. */
export const Order = Type.Object({
  accountId: AccountId,
  /** Only these machines accept the order. */
  machines: Type.Array(MachineId, { minItems: 1, maxItems: MAX_ORDER_MACHINES }),
  nonce: Nonce,
  request: OrderRequest,
})
export type Order = Static<typeof Order>

/** The result of one script or command in an apply, with its last output lines. */
export const ProgramEnd = Type.Object({
  address: Type.String(),
  /** Absent if it was killed by a signal or timed out. */
  exitCode: Type.Optional(Type.Integer()),
  isTimedOut: Type.Boolean(),
  durationMs: Type.Integer({ minimum: 0 }),
  lastLines: Type.Array(Type.String()),
})
export type ProgramEnd = Static<typeof ProgramEnd>

/** One apply or undo in the machine's history, which is listed newest first. */
export const HistoryEntry = Type.Object({
  /** A `withdrawal` takes away the access that a version drops, before that version is applied. */
  kind: Type.Enum(['apply', 'undo', 'withdrawal']),
  /** For an undo, the context that it returned to. */
  context: ContextReference,
  summary: ApplySummary,
  /** User-facing descriptions, with secrets masked. */
  changes: Type.Array(Type.String()),
  warnings: Type.Array(Type.String()),
  programs: Type.Array(ProgramEnd),
})
export type HistoryEntry = Static<typeof HistoryEntry>

/** Where an undo leads. */
export const UndoView = Type.Object({
  /** The context that the machine would return to; absent if it had none. */
  context: Type.Optional(ContextReference),
})
export type UndoView = Static<typeof UndoView>

/** The machine's detected hardware. */
export const Hardware = Type.Object({
  processor: Type.Optional(Type.String()),
  disks: Type.Array(Type.Object({ name: Type.String(), model: Type.String(), sizeMiB: Type.Integer() })),
  graphics: Type.Array(Type.Object({ model: Type.String(), memoryMiB: Type.Optional(Type.Integer()) })),
  network: Type.Array(
    Type.Object({ name: Type.String(), mac: Type.String(), speedMbps: Type.Optional(Type.Integer()) }),
  ),
  /** For example `kvm`; absent on bare metal. */
  virtualization: Type.Optional(Type.String()),
})
export type Hardware = Static<typeof Hardware>

/** The machine's current state, with a ticket for the next change. */
export const View = Type.Object({
  type: Type.Literal('view'),
  ticket: Nonce,
  context: Type.Optional(ContextReference),
  isFollowing: Type.Boolean(),
  isApplying: Type.Boolean(),
  /** How to use the machine's current context. Absent if that does not say. */
  usage: Type.Optional(Usage),
  history: Type.Optional(Type.Array(HistoryEntry)),
  /** Absent if there is nothing to undo. */
  undo: Type.Optional(UndoView),
  hardware: Type.Optional(Hardware),
  /** Only in response to `plan-serve`. */
  hosting: Type.Optional(HostPlan),
})
export type View = Static<typeof View>

/** Plan of a context, with the ticket for `apply`. */
export const Planned = Type.Object({
  type: Type.Literal('planned'),
  ticket: Nonce,
  /** The machine's current context. */
  present: Type.Optional(ContextReference),
  /** The sentences that the plan begins with. */
  overview: Type.Optional(Type.Array(Type.String())),
  /**
   * May be truncated, but always includes changes that run programs, remove something, affect accounts or cannot be
   * undone. A diagnostic notes what was omitted.
   */
  changes: Type.Array(WireChange),
  /** Steps that are not among the changes, and run only if `apply` has a yes for them. */
  prompts: Type.Optional(Type.Array(Prompt)),
  /** What stays on the machine, although the context no longer declares it. */
  remains: Type.Optional(Type.Array(Type.String())),
  /** The total number of changes, if the list is truncated. */
  total: Type.Optional(Type.Integer({ minimum: 0 })),
  diagnostics: Type.Array(WireDiagnostic),
  /** The context's parameters, in order. */
  parameters: Type.Optional(Type.Array(ParameterState)),
})
export type Planned = Static<typeof Planned>

/** Counts the changes of a plan, without its health checks. */
export function countPlanned({ changes, total = changes.length }: Pick<Planned, 'changes' | 'total'>): number {
  return total - changes.filter(({ action }) => action === 'check').length
}

/**
 * A rejected order. `code` is one of:
 *
 * - `context-invalid`: see `diagnostics`
 * - `parameters-missing`, `parameters-refused`: see `parameters`, and plan again with other values
 * - `ticket-stale`: the machine has changed; inspect it again
 * - `busy`: another apply is running
 * - `version-old`: the machine already had this version or a newer one
 * - `interrupted`: the agent was restarted partway through
 * - `not-following`, `failed`
 */
export const Refused = Type.Object({
  type: Type.Literal('refused'),
  code: Type.String({ maxLength: 100 }),
  message: Type.String(),
  hint: Type.Optional(Type.String()),
  diagnostics: Type.Array(WireDiagnostic),
  /** The parameters of the planned context, as in `Planned`. */
  parameters: Type.Optional(Type.Array(ParameterState)),
})
export type Refused = Static<typeof Refused>

export const MachineReply = Type.Union([View, Planned, Refused, Progress, Finished])
export type MachineReply = Static<typeof MachineReply>

/** A reply as the machine signs it. */
export const SignedReply = Type.Object({
  machineId: MachineId,
  /** The order's nonce. */
  nonce: Nonce,
  /** Starts at 1, so that a dropped or replayed reply is detected. */
  number: Type.Integer({ minimum: 1 }),
  isLast: Type.Boolean(),
  reply: MachineReply,
})
export type SignedReply = Static<typeof SignedReply>
