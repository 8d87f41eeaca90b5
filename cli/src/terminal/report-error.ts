import { ApiError } from '@muster/protocol/api/api-error.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { isAbort } from '@muster/runtime/workstation/cli-error.ts'
import type { Terminal } from '@muster/runtime/workstation/terminal/terminal.ts'

/** Prints an error with its code and hint to standard error, as one JSON object with --json. */
export function reportError(terminal: Terminal, error: unknown): void {
  if (isAbort(error)) terminal.report('Stopped.', { error: { code: 'stopped', message: 'Stopped' } })
  else terminal.report(linesOf(terminal, error).join('\n'), { error: describe(error) })
}

function describe(error: unknown): Readonly<Record<string, unknown>> {
  if (!(error instanceof CodedError)) return { code: 'internal', message: printableMessage(error) }
  const api =
    error instanceof ApiError
      ? { status: error.status, kind: error.kind, requestId: error.requestId, errors: error.errors }
      : {}
  return { code: error.code, message: error.message, hint: hintOf(error), ...api, ...error.details }
}

function linesOf(terminal: Terminal, error: unknown): readonly string[] {
  const label = terminal.paint('red', 'error', 'errors')
  if (!(error instanceof CodedError)) return [`${label}[internal]: ${printableMessage(error)}`, ...stackOf(error)]
  const lines = [`${label}[${printable(error.code)}]: ${printable(error.message)}`]
  if (error instanceof ApiError) {
    // Skip details that the message already contains.
    const others = error.errors.filter(({ detail }) => !error.message.includes(detail))
    for (const item of others) lines.push(`  ${printable(item.pointer || '/')}: ${printable(item.detail)}`)
  }
  const { console: consoleLines, mistakes } = error.details
  if (Array.isArray(mistakes)) lines.push(...mistakes.map((line) => `  ${printable(String(line))}`))
  if (Array.isArray(consoleLines) && consoleLines.length > 0)
    lines.push('  The end of its console:', ...consoleLines.map((line) => `    ${printable(String(line))}`))
  const hint = hintOf(error)
  if (hint !== undefined) lines.push(`  ${terminal.paint('dim', 'next:', 'errors')} ${printable(hint)}`)
  if (error instanceof ApiError && error.requestId !== undefined) {
    lines.push(`  ${terminal.paint('dim', `request ${printable(error.requestId)}`, 'errors')}`)
  }
  return lines
}

/** The coordinator's own hint is written for any caller of its API, so it names no command. */
function hintOf(error: CodedError<string>): string | undefined {
  if (!(error instanceof ApiError && error.code === 'not-signed-in')) return error.hint
  return 'Sign in again with "muster login", or with "muster up" on your own gateway. If MUSTER_TOKEN is set, replace it.'
}

function printableMessage(error: unknown): string {
  return printable(messageOf(error))
}

function stackOf(error: unknown): readonly string[] {
  const stack = error instanceof Error ? (error.stack ?? '') : ''
  return [...stack.split('\n').slice(1), '  This is a bug in muster. Please report it and include the lines above.']
}
