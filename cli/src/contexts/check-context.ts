import { withExamples } from '@muster/contexts/parameters/fill-in.ts'
import type { Plan } from '@muster/contexts/plan/plan.ts'
import { planContext } from '@muster/contexts/plan/plan-context.ts'
import { type ContextReview, reviewContext } from '@muster/contexts/review/review-context.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import { annotate } from '@muster/contexts/userdata/diagnostics/annotate.ts'
import { type Diagnostic, isError } from '@muster/contexts/userdata/diagnostics/diagnostic.ts'
import { MAX_CONTEXT_BYTES } from '@muster/contexts/userdata/document.ts'
import { type ReadableText, readTransport } from '@muster/contexts/userdata/encoding/transport.ts'
import { type ContextHeading, readHeading } from '@muster/contexts/userdata/heading.ts'
import { ContextError } from '@muster/protocol/errors/coded-error.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { CliDeps } from '../deps.ts'
import { readBytes, STANDARD_INPUT } from '../files/text-file.ts'
import { DEFAULT_FACTS } from './default-facts.ts'
import { type ParameterOptions, readParameterOptions } from './parameters.ts'

/** A context file with its diagnostics. */
export interface CheckedContext {
  /** Name of the file as given; `<stdin>` for standard input. */
  readonly file: string
  readonly text: string
  /** Title and summary from the context's own heading, if it has one. */
  readonly heading: ContextHeading | undefined
  readonly diagnostics: readonly Diagnostic[]
  /** Plan for the valid settings. Undefined if there are none, or if strict mode found any problem. */
  readonly review: ContextReview
  readonly plan: Plan | undefined
}

/** Whether a machine would apply the whole context without skipping anything. */
export function isValid({ plan, diagnostics }: CheckedContext): boolean {
  return plan !== undefined && !diagnostics.some(isError)
}

/** Options for validating a context. */
export interface CheckOptions extends ParameterOptions {
  readonly strict?: boolean
}

/** Returns the file name to show in messages. */
export function displayName(file: string): string {
  return file === STANDARD_INPUT ? '<stdin>' : file
}

/**
 * Reads a context: plain or gzip, from a file or standard input.
 *
 * @throws {CliError} bad-file; {ContextError} too-large, not-text
 */
export async function readContextText(deps: CliDeps, file: string): Promise<ReadableText> {
  return await readTransport(await readBytes(deps.terminal, file, MAX_CONTEXT_BYTES))
}

/**
 * Parses and plans a context offline, for a generic machine. A file that is not text yields a diagnostic on line 1
 * rather than an exception, so that the remaining files are still checked.
 *
 * @throws {CliError} bad-file - the file is unreadable; {ContextError} invalid - a parameter value is invalid
 */
export async function checkContext(deps: CliDeps, file: string, options: CheckOptions): Promise<CheckedContext> {
  const read = await readContextText(deps, file).catch((error: unknown) => {
    if (error instanceof ContextError) return error
    throw error
  })
  if (read instanceof ContextError) {
    const nothing = { text: '', heading: undefined, plan: undefined, review: { items: [], warnings: [] } }
    return { file: displayName(file), diagnostics: [asDiagnostic(read)], ...nothing }
  }
  const { text, diagnostics } = read
  const document = decodeContext(text, diagnostics)
  const given = new Map(Object.entries(await readParameterOptions(deps, text, options)))
  const parameters = withExamples(document, given)
  const result = planContext(document, DEFAULT_FACTS, { isStrict: options.strict === true, parameters })
  const heading = readHeading(document)
  const review = reviewContext(document, { facts: DEFAULT_FACTS, values: given })
  const found = result.diagnostics.map(withoutGuessing)
  return { file: displayName(file), text, heading, diagnostics: found, plan: result.plan, review }
}

/** Only a stored context is read in an encoding that it does not declare. A file can still be saved again. */
function withoutGuessing(diagnostic: Diagnostic): Diagnostic {
  return diagnostic.code === 'not-utf8' ? { ...diagnostic, severity: 'error' } : diagnostic
}

/** Formats a context's diagnostics in compiler style. */
export function showDiagnostics(deps: CliDeps, context: CheckedContext, isAnnotated: boolean): string {
  const hasText = context.text !== ''
  const text = annotate(context.diagnostics, isAnnotated && hasText ? context.text : '', { file: context.file })
  return text
    .trimEnd()
    .replace(/: error\[/g, `: ${deps.terminal.paint('red', 'error')}[`)
    .replace(/: warning\[/g, `: ${deps.terminal.paint('yellow', 'warning')}[`)
}

/** Prints a context's diagnostics, if any, to standard error. */
export function reportDiagnostics(deps: CliDeps, context: CheckedContext): void {
  const { file, diagnostics } = context
  if (diagnostics.length === 0) return
  deps.terminal.report(showDiagnostics(deps, context, false), { file, diagnostics: diagnostics.map(diagnosticJson) })
}

/** Converts a diagnostic for `--json`. Lines and columns are 1-based, and the end is exclusive. */
export function diagnosticJson({ severity, code, message, hint, span }: Diagnostic): Readonly<Record<string, unknown>> {
  const { start, end } = span
  const position = { line: start.line, column: start.column, endLine: end.line, endColumn: end.column }
  return { severity, code, message, ...(hint === undefined ? {} : { hint }), ...position }
}

/** Creates the error for an invalid context whose diagnostics have already been printed. */
export function invalidContext(context: CheckedContext): CliError {
  const count = context.diagnostics.filter(isError).length
  return new CliError('invalid-context', `${context.file} has ${count === 1 ? 'an error' : `${count} errors`}`, {
    hint: 'Fix the errors above. "muster context validate --annotate" shows the affected lines.',
  })
}

function asDiagnostic(error: ContextError): Diagnostic {
  const line = typeof error.details['line'] === 'number' ? error.details['line'] : 1
  const position = { offset: 0, line, column: 1 }
  const { code, message, hint } = error
  return {
    severity: 'error',
    code,
    message,
    ...(hint === undefined ? {} : { hint }),
    span: { start: position, end: position },
  }
}
