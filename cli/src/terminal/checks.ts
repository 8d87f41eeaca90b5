import { printable } from '@muster/protocol/encoding/printable.ts'
import type { Terminal } from '@muster/runtime/workstation/terminal/terminal.ts'
import { wrapText } from '@muster/runtime/workstation/terminal/wrap.ts'

/** One finding of a `doctor` command. */
export interface Check {
  readonly name: string
  readonly status: 'ok' | 'info' | 'warning' | 'failed'
  readonly message: string
  readonly hint?: string | undefined
}

const STYLES = { ok: 'green', info: 'dim', warning: 'yellow', failed: 'red' } as const
const STATUS_WIDTH = 9
const NAME_WIDTH = 14

/** Formats a finding with its hint below it. */
export function formatCheck(
  { paint, columns }: Pick<Terminal, 'paint' | 'columns'>,
  { name, status, message, hint }: Check,
): string {
  const label = paint(STYLES[status], status.padEnd(STATUS_WIDTH))
  const line = `${label}${name.padEnd(NAME_WIDTH)}${printable(message.replaceAll('\n', ' '))}`
  const text = hint === undefined ? line : `${line}\n${' '.repeat(STATUS_WIDTH + NAME_WIDTH)}${printable(hint)}`
  return wrapText(text, columns, 0)
}
