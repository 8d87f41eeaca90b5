import type { Diagnostic as ContextDiagnostic } from '@muster/contexts/userdata/diagnostics/diagnostic.ts'
import { ParameterRecord } from '@muster/protocol/wire/contexts/parameters.ts'
import { ApplySummary, ContextReference } from '@muster/protocol/wire/machines/machines.ts'
import { Decisions } from '@muster/protocol/wire/orders/order-messages.ts'
import { type Static, Type } from 'typebox'
import type { ApplyPreview, ApplyProgress, ApplyReport } from '../apply/apply-report.ts'

/*
 * Reports are sent over the socket as they are, since the agent and the CLI are the same program. The schemas check
 * only the fields that a command cannot do without.
 */
const Position = Type.Object({ offset: Type.Integer(), line: Type.Integer(), column: Type.Integer() })
const Diagnostic = Type.Unsafe<ContextDiagnostic>(
  Type.Object({
    severity: Type.String(),
    code: Type.String(),
    message: Type.String(),
    span: Type.Object({ start: Position, end: Position }),
  }),
)
const List = Type.Array(Type.Object({}))

const GivenContext = {
  /** Plain text. */
  text: Type.String({ maxLength: 1_048_576 }),
  /** Diagnostics from decoding the raw bytes. */
  found: Type.Array(Diagnostic, { maxItems: 100 }),
  isStrict: Type.Boolean(),
  parameters: Type.Optional(ParameterRecord),
}

export const PlanControlRequest = Type.Object({ command: Type.Literal('plan'), ...GivenContext })
export const ApplyControlRequest = Type.Object({
  command: Type.Literal('apply'),
  ...GivenContext,
  context: ContextReference,
  isForced: Type.Boolean(),
  isUndo: Type.Boolean(),
  decisions: Decisions,
  /** Only shows the changes. */
  isDryRun: Type.Boolean(),
  /** How long to wait for another apply to finish. */
  waitSeconds: Type.Integer({ minimum: 0, maximum: 86_400 }),
})
export type PlanControlRequest = Static<typeof PlanControlRequest>
export type ApplyControlRequest = Static<typeof ApplyControlRequest>

/** The resources that a context declares, and its problems. */
export const PlanMessage = Type.Object({
  type: Type.Literal('plan'),
  isUsable: Type.Boolean(),
  /** The sentences that the plan begins with. */
  overview: Type.Array(Type.String()),
  diagnostics: Type.Array(Diagnostic),
  resources: Type.Array(
    Type.Object({ address: Type.String(), kind: Type.String(), plugin: Type.String(), summary: Type.String() }),
  ),
  /** Descriptions of the cluster values that are still missing. */
  waitingFor: Type.Array(Type.String()),
})
export type PlanMessage = Static<typeof PlanMessage>

/**
 * `waiting`: another apply is in progress. `progress`: sent for each step. `previewed` or `done`: the final message.
 */
export const ApplyMessage = Type.Union([
  Type.Object({ type: Type.Literal('apply'), event: Type.Literal('waiting'), holder: Type.String() }),
  Type.Object({
    type: Type.Literal('apply'),
    event: Type.Literal('progress'),
    progress: Type.Unsafe<ApplyProgress>(
      Type.Object({ index: Type.Integer(), total: Type.Integer(), address: Type.String(), phase: Type.String() }),
    ),
  }),
  Type.Object({
    type: Type.Literal('apply'),
    event: Type.Literal('previewed'),
    preview: Type.Unsafe<ApplyPreview>(Type.Object({ diagnostics: List, notDone: List, warnings: List })),
  }),
  Type.Object({
    type: Type.Literal('apply'),
    event: Type.Literal('done'),
    report: Type.Unsafe<ApplyReport>(
      Type.Object({ summary: ApplySummary, lines: Type.Array(Type.String()), diagnostics: List, changes: List }),
    ),
  }),
])
export type ApplyMessage = Static<typeof ApplyMessage>
