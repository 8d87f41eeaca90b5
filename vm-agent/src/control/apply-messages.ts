import type { Diagnostic as ContextDiagnostic } from '@muster/contexts/userdata/diagnostic.ts'
import { ApplySummary, ContextReference } from '@muster/protocol/wire/machines.ts'
import { ParameterRecord } from '@muster/protocol/wire/parameters.ts'
import { type Static, Type } from 'typebox'
import type { ApplyPreview, ApplyProgress, ApplyReport } from '../apply/apply-report.ts'

/*
 * Reports cross the socket as they are: agent and command are the same program. Only what would break a command when it
 * is missing is checked.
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
  /** Problems of the bytes that the text came in. */
  found: Type.Array(Diagnostic, { maxItems: 100 }),
  isStrict: Type.Boolean(),
  parameters: Type.Optional(ParameterRecord),
}

export const PlanQuestion = Type.Object({ ask: Type.Literal('plan'), ...GivenContext })
export const ApplyQuestion = Type.Object({
  ask: Type.Literal('apply'),
  ...GivenContext,
  context: ContextReference,
  isForced: Type.Boolean(),
  /** Only shows the changes. */
  isDryRun: Type.Boolean(),
  /** Time for another apply to end. */
  waitSeconds: Type.Integer({ minimum: 0, maximum: 86_400 }),
})
export type PlanQuestion = Static<typeof PlanQuestion>
export type ApplyQuestion = Static<typeof ApplyQuestion>

/** Resources that a context asks for, and its problems. */
export const PlanMessage = Type.Object({
  type: Type.Literal('plan'),
  isUsable: Type.Boolean(),
  diagnostics: Type.Array(Diagnostic),
  resources: Type.Array(
    Type.Object({ address: Type.String(), kind: Type.String(), plugin: Type.String(), summary: Type.String() }),
  ),
  /** Values that the cluster has yet to give, in words. */
  waitingFor: Type.Array(Type.String()),
})
export type PlanMessage = Static<typeof PlanMessage>

/** `waiting` another apply is under way · `progress` one for each step · `previewed` or `done` is the last message */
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
