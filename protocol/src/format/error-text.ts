import { printable } from '../encoding/printable.ts'
import type { CodedError } from '../errors/coded-error.ts'
import { messageOf } from '../errors/message-of.ts'

/** Converts an error to its `--json` form. */
export function errorJson(error: unknown): Readonly<Record<string, unknown>> {
  if (!isCoded(error)) return { code: 'internal', message: printable(messageOf(error)) }
  return { code: error.code, message: error.message, ...(error.hint === undefined ? {} : { hint: error.hint }) }
}

/**
 * Formats an error for the terminal, with its code and next step. An error without a code is a bug and includes its
 * stack.
 */
export function errorLines(error: unknown, program: string): readonly string[] {
  if (isCoded(error)) {
    const head = `error[${printable(error.code)}]: ${printable(error.message)}`
    return error.hint === undefined ? [head] : [head, `  next: ${printable(error.hint)}`]
  }
  const stack = error instanceof Error ? (error.stack ?? '').split('\n').slice(1) : []
  return [
    `error[internal]: ${printable(messageOf(error))}`,
    ...stack,
    `  This is a bug in ${program}: please report it.`,
  ]
}

/**
 * Checks the shape rather than the class, because configuration errors use another class. System errors have no hint.
 */
function isCoded(error: unknown): error is Pick<CodedError<string>, 'code' | 'message' | 'hint'> {
  return error instanceof Error && 'code' in error && 'hint' in error
}
