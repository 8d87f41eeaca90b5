import { type Static, Type } from 'typebox'
import { AccountId } from './accounts.ts'
import { ApplySummary, ContextReference, MachineId } from './machines.ts'
import { MAX_ORDER_MACHINES } from './orders.ts'
import { ParameterRecord, ParameterState } from './parameters.ts'

/*
 * Signed and sealed messages between the owner's clients and a machine.
 *
 *   look ──► view            plan ──► planned | refused            apply, undo ──► progress… finished | refused
 *   follow ──► view | refused                                      update ──► progress… finished | refused
 *
 * Each change of the machine needs a ticket, which `view` and `planned` give. A ticket holds once, and any change makes all
 * others void: a repeated order, or one of a second browser that has not seen the change, does nothing.
 */

/** Random, 16 bytes as base64url: joins an answer to its order, and an order to its plan. */
const Nonce = Type.String({ pattern: '^[A-Za-z0-9_-]{22}$' })

/** Optional parts of a view, each of which costs the machine something. */
export const ViewPart = Type.Union([Type.Literal('history'), Type.Literal('undo'), Type.Literal('hardware')])
export type ViewPart = Static<typeof ViewPart>

const Proposed = {
  context: ContextReference,
  /** Opened, if it was sealed. */
  text: Type.String({ maxLength: 1_048_576 }),
  isStrict: Type.Boolean(),
  /** The machine keeps them, and adds those that it has from an earlier version. */
  parameters: Type.Optional(ParameterRecord),
}

/**
 * `look` how is it · `plan` what would this context change · `apply` the planned one · `undo` the last apply ·
 * `follow` new versions of the context that it has, or stop that · `update` a new version for machines that follow
 */
export const OrderRequest = Type.Union([
  Type.Object({ type: Type.Literal('look'), parts: Type.Array(ViewPart, { maxItems: 3 }) }),
  Type.Object({ type: Type.Literal('plan'), ...Proposed }),
  Type.Object({ type: Type.Literal('apply'), ticket: Nonce }),
  /** `isForced`: also restores files that were changed since. */
  Type.Object({ type: Type.Literal('undo'), ticket: Nonce, isForced: Type.Boolean() }),
  Type.Object({ type: Type.Literal('follow'), ticket: Nonce, isFollowing: Type.Boolean() }),
  Type.Object({ type: Type.Literal('update'), ...Proposed }),
])
export type OrderRequest = Static<typeof OrderRequest>

/** One problem, flattened for the wire. */
export const WireDiagnostic = Type.Object({
  severity: Type.Union([Type.Literal('error'), Type.Literal('warning'), Type.Literal('info')]),
  code: Type.String(),
  message: Type.String(),
  hint: Type.Optional(Type.String()),
  /** 0: about the context as a whole. */
  line: Type.Integer(),
  column: Type.Integer(),
})

/** One change as the machine would make it, secrets masked. */
export const WireChange = Type.Object({
  action: Type.Union([Type.Literal('create'), Type.Literal('update'), Type.Literal('remove'), Type.Literal('run')]),
  address: Type.String(),
  summary: Type.String(),
  undo: Type.Union([Type.Literal('exact'), Type.Literal('best-effort'), Type.Literal('none')]),
})
export type WireChange = Static<typeof WireChange>

/** Step `index`, counted from 1, of `total` began or ended. What is as wanted already has a step, too. */
export const Progress = Type.Object({
  type: Type.Literal('progress'),
  index: Type.Integer(),
  total: Type.Integer(),
  /** Steps so far that change something, as plan and summary count them. Older agents leave it out. */
  changes: Type.Optional(Type.Integer()),
  address: Type.String(),
  phase: Type.Union([Type.Literal('started'), Type.Literal('done'), Type.Literal('not-done'), Type.Literal('failed')]),
  message: Type.Optional(Type.String()),
})

/** The end of an apply or undo; `report` lines are for people, secrets masked. */
export const Finished = Type.Object({
  type: Type.Literal('finished'),
  summary: ApplySummary,
  report: Type.Array(Type.String()),
})

/** An order as its client signs it. */
export const Order = Type.Object({
  accountId: AccountId,
  /** Only these obey it. */
  machines: Type.Array(MachineId, { minItems: 1, maxItems: MAX_ORDER_MACHINES }),
  nonce: Nonce,
  request: OrderRequest,
})
export type Order = Static<typeof Order>

/** End of one script or command of an apply, with its last lines. */
export const ProgramEnd = Type.Object({
  address: Type.String(),
  /** Undefined when a signal or the time limit ended it. */
  exitCode: Type.Optional(Type.Integer()),
  isTimedOut: Type.Boolean(),
  durationMs: Type.Integer({ minimum: 0 }),
  lastLines: Type.Array(Type.String()),
})
export type ProgramEnd = Static<typeof ProgramEnd>

/** One apply or undo that the machine remembers; newest first in a list. */
export const HistoryEntry = Type.Object({
  kind: Type.Union([Type.Literal('apply'), Type.Literal('undo')]),
  context: ContextReference,
  summary: ApplySummary,
  /** Sign-in name of a guest whose order it was; left out for the owner, and for what the machine did by itself. */
  by: Type.Optional(Type.String({ maxLength: 100 })),
  /** Changes for people; secrets masked. */
  changes: Type.Array(Type.String()),
  warnings: Type.Array(Type.String()),
  programs: Type.Array(ProgramEnd),
})
export type HistoryEntry = Static<typeof HistoryEntry>

/** Effects of undoing the last apply. */
export const UndoView = Type.Object({
  /** The context that the machine would have again; none: it had none. */
  context: Type.Optional(ContextReference),
  paths: Type.Array(Type.String()),
  /** Effects that stay, those of a script for example. */
  irreversible: Type.Array(Type.String()),
  /** Files changed since the apply: `isForced` is needed. */
  changedSince: Type.Array(Type.String()),
})
export type UndoView = Static<typeof UndoView>

/** Hardware of the machine, as far as it can tell. */
export const Hardware = Type.Object({
  processor: Type.Optional(Type.String()),
  disks: Type.Array(Type.Object({ name: Type.String(), model: Type.String(), sizeMiB: Type.Integer() })),
  graphics: Type.Array(Type.Object({ model: Type.String(), memoryMiB: Type.Optional(Type.Integer()) })),
  network: Type.Array(
    Type.Object({ name: Type.String(), mac: Type.String(), speedMbps: Type.Optional(Type.Integer()) }),
  ),
  /** For example `kvm`; none on real hardware. */
  virtualization: Type.Optional(Type.String()),
})
export type Hardware = Static<typeof Hardware>

/** The machine as it is now, with a ticket for the next change. */
export const View = Type.Object({
  type: Type.Literal('view'),
  ticket: Nonce,
  context: Type.Optional(ContextReference),
  isFollowing: Type.Boolean(),
  isApplying: Type.Boolean(),
  history: Type.Optional(Type.Array(HistoryEntry)),
  /** Left out when there is nothing to take back. */
  undo: Type.Optional(UndoView),
  hardware: Type.Optional(Hardware),
})
export type View = Static<typeof View>

/** Plan of a context, with the ticket for `apply`. */
export const Planned = Type.Object({
  type: Type.Literal('planned'),
  ticket: Nonce,
  /** The context that the machine has now. */
  present: Type.Optional(ContextReference),
  /**
   * Those that run programs, remove something, concern accounts or cannot be undone are always among them; a diagnostic says
   * what else was left out.
   */
  changes: Type.Array(WireChange),
  /** Of changes, when not all are listed. */
  total: Type.Optional(Type.Integer({ minimum: 0 })),
  diagnostics: Type.Array(WireDiagnostic),
  /** Of the context, in its order. Left out by agents that do not know parameters. */
  parameters: Type.Optional(Type.Array(ParameterState)),
})
export type Planned = Static<typeof Planned>

/**
 * Why an order was not carried out: `context-invalid` see its diagnostics · `parameters-missing` or `parameters-refused`
 * see its parameters, and plan again with others · `ticket-stale` the machine has changed since,
 * look again · `busy` it applies a context now · `changed-since` see `UndoView` · `nothing-to-undo` · `not-following` ·
 * `version-old` it had this version or a higher one · `owner-only` · `interrupted` it was restarted in the middle · `failed`
 */
export const Refused = Type.Object({
  type: Type.Literal('refused'),
  code: Type.String({ maxLength: 100 }),
  message: Type.String(),
  hint: Type.Optional(Type.String()),
  diagnostics: Type.Array(WireDiagnostic),
  /** Of a context that was planned, as in `Planned`. */
  parameters: Type.Optional(Type.Array(ParameterState)),
})
export type Refused = Static<typeof Refused>

export const MachineReply = Type.Union([View, Planned, Refused, Progress, Finished])
export type MachineReply = Static<typeof MachineReply>

/** A reply as the machine signs it. */
export const SignedReply = Type.Object({
  machineId: MachineId,
  /** Of the order. */
  nonce: Nonce,
  /** From 1; a reply that was left out or repeated on its way is noticed. */
  number: Type.Integer({ minimum: 1 }),
  isLast: Type.Boolean(),
  reply: MachineReply,
})
export type SignedReply = Static<typeof SignedReply>
