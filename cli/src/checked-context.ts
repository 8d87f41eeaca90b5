import { withExamples } from '@muster/contexts/parameters/fill-in.ts'
import type { Plan } from '@muster/contexts/plan/plan.ts'
import { planContext } from '@muster/contexts/plan/plan-context.ts'
import { annotate } from '@muster/contexts/userdata/annotate.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import { type Diagnostic, isError } from '@muster/contexts/userdata/diagnostic.ts'
import { MAX_CONTEXT_BYTES } from '@muster/contexts/userdata/document.ts'
import { type ContextHeading, readHeading } from '@muster/contexts/userdata/heading.ts'
import type { ReadableText } from '@muster/contexts/userdata/readable-text.ts'
import { readTransport } from '@muster/contexts/userdata/transport.ts'
import { ContextError } from '@muster/protocol/errors/coded-error.ts'
import { CliError } from './cli-error.ts'
import { type ParameterOptions, readParameterOptions } from './context-parameters.ts'
import { DEFAULT_FACTS } from './default-facts.ts'
import { readBytes, STANDARD_INPUT } from './text-file.ts'
import type { CliWorld } from './world.ts'

/** A context from a file with all its problems. */
export interface CheckedContext {
  /** Name of the file as given; `<stdin>` for standard input. */
  readonly file: string
  readonly text: string
  /** Title and summary from the context's own heading, if it has one. */
  readonly heading: ContextHeading | undefined
  readonly diagnostics: readonly Diagnostic[]
  /** Of what can be used; undefined when that is nothing, or when strict and there is any problem. */
  readonly plan: Plan | undefined
}

/** Whether a machine would do all that the context asks for. */
export function isValid({ plan, diagnostics }: CheckedContext): boolean {
  return plan !== undefined && !diagnostics.some(isError)
}

/** How strictly a context is read. */
export interface CheckOptions extends ParameterOptions {
  readonly strict?: boolean
}

/** Name of a file in messages. */
export function displayName(file: string): string {
  return file === STANDARD_INPUT ? '<stdin>' : file
}

/**
 * Reads a context: plain or gzip, from a file or standard input.
 *
 * @throws {CliError} bad-file; {ContextError} too-large, not-text
 */
export async function readContextText(world: CliWorld, file: string): Promise<ReadableText> {
  return await readTransport(await readBytes(world.terminal, file, MAX_CONTEXT_BYTES))
}

/**
 * Reads, decodes and plans a context, offline and for a machine of no special kind. What is no text at all is a problem
 * of line 1 too, so that a list of files is gone through to its end.
 *
 * @throws {CliError} bad-file - the file cannot be read; {ContextError} invalid - a value for its parameters
 */
export async function checkContext(world: CliWorld, file: string, options: CheckOptions): Promise<CheckedContext> {
  const read = await readContextText(world, file).catch((error: unknown) => {
    if (error instanceof ContextError) return error
    throw error
  })
  if (read instanceof ContextError) {
    const nothing = { text: '', heading: undefined, plan: undefined }
    return { file: displayName(file), diagnostics: [asDiagnostic(read)], ...nothing }
  }
  const { text, diagnostics } = read
  const document = decodeContext(text, diagnostics)
  const given = new Map(Object.entries(await readParameterOptions(world, text, options)))
  const parameters = withExamples(document, given)
  const result = planContext(document, DEFAULT_FACTS, { isStrict: options.strict === true, parameters })
  const heading = readHeading(document)
  return { file: displayName(file), text, heading, diagnostics: result.diagnostics, plan: result.plan }
}

/** Shows the problems of a context as a compiler does. */
export function showDiagnostics(world: CliWorld, context: CheckedContext, isAnnotated: boolean): string {
  const hasText = context.text !== ''
  const text = annotate(context.diagnostics, isAnnotated && hasText ? context.text : '', { file: context.file })
  return text
    .trimEnd()
    .replace(/: error\[/g, `: ${world.terminal.paint('red', 'error')}[`)
    .replace(/: warning\[/g, `: ${world.terminal.paint('yellow', 'warning')}[`)
}

/** Shows the problems, if any, beside the result. */
export function reportDiagnostics(world: CliWorld, context: CheckedContext): void {
  const { file, diagnostics } = context
  if (diagnostics.length === 0) return
  world.terminal.say(showDiagnostics(world, context, false), { file, diagnostics: diagnostics.map(diagnosticJson) })
}

/** A problem as programs read it: lines and columns from 1, `end` exclusive. */
export function diagnosticJson({ severity, code, message, hint, span }: Diagnostic): Readonly<Record<string, unknown>> {
  const { start, end } = span
  const place = { line: start.line, column: start.column, endLine: end.line, endColumn: end.column }
  return { severity, code, message, ...(hint === undefined ? {} : { hint }), ...place }
}

/** The error of a context of which a machine would leave something out; its problems were shown before. */
export function invalidContext(context: CheckedContext): CliError {
  const count = context.diagnostics.filter(isError).length
  return new CliError('invalid-context', `${context.file} has ${count === 1 ? 'an error' : `${count} errors`}`, {
    hint: 'Correct what is listed above; "muster context validate --annotate" shows the lines.',
  })
}

function asDiagnostic(error: ContextError): Diagnostic {
  const line = typeof error.details['line'] === 'number' ? error.details['line'] : 1
  const place = { offset: 0, line, column: 1 }
  const { code, message, hint } = error
  return {
    severity: 'error',
    code,
    message,
    ...(hint === undefined ? {} : { hint }),
    span: { start: place, end: place },
  }
}
