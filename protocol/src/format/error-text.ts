import { printable } from '../encoding/printable.ts'
import type { CodedError } from '../errors/coded-error.ts'

/** An error as programs read it with `--json`. */
export function errorJson(error: unknown): Readonly<Record<string, unknown>> {
  if (!isCoded(error)) return { code: 'internal', message: messageOf(error) }
  return { code: error.code, message: error.message, ...(error.hint === undefined ? {} : { hint: error.hint }) }
}

/** An error for people: its code, and what to do next. Any other is a fault of the program, and comes with its stack. */
export function errorLines(error: unknown, program: string): readonly string[] {
  if (isCoded(error)) {
    const head = `error[${printable(error.code)}]: ${printable(error.message)}`
    return error.hint === undefined ? [head] : [head, `  next: ${printable(error.hint)}`]
  }
  const stack = error instanceof Error ? (error.stack ?? '').split('\n').slice(1) : []
  return [`error[internal]: ${messageOf(error)}`, ...stack, `  This is a fault of ${program}: please report it.`]
}

/** Errors of a configuration have the same shape, but another class. Those of the system have no hint. */
function isCoded(error: unknown): error is Pick<CodedError<string>, 'code' | 'message' | 'hint'> {
  return error instanceof Error && 'code' in error && 'hint' in error
}

function messageOf(error: unknown): string {
  return printable(error instanceof Error ? error.message : String(error))
}
