import { printable } from '@muster/protocol/encoding/printable.ts'
import type { Terminal } from '@muster/runtime/workstation/terminal/terminal.ts'
import Table from 'cli-table3'

/** Minimum column width. */
const MIN_WIDTH = 4
/** Other columns shrink to this width before the first column is truncated. */
const SHORT_WIDTH = 8

const NO_LINES = {
  top: '',
  'top-mid': '',
  'top-left': '',
  'top-right': '',
  bottom: '',
  'bottom-mid': '',
  'bottom-left': '',
  'bottom-right': '',
  left: '',
  'left-mid': '',
  mid: '',
  'mid-mid': '',
  right: '',
  'right-mid': '',
  middle: '  ',
} as const

/**
 * Formats a borderless table and sanitizes its cells. On a terminal, the widest cells are truncated to fit. The first
 * column is truncated last, because it holds the names that users type next.
 */
export function formatTable(
  terminal: Pick<Terminal, 'paint' | 'columns'>,
  head: readonly string[],
  rows: readonly (readonly string[])[],
): string {
  const cells = rows.map((row) => row.map(printable))
  const widths = head.map((title, column) =>
    Math.max(...[title, ...cells.map((row) => row[column] ?? '')].map(widthOf)),
  )
  const table = new Table({
    chars: NO_LINES,
    style: { head: [], border: [], 'padding-left': 0, 'padding-right': 0 },
    head: head.map((title) => terminal.paint('bold', title)),
    colWidths: [...fitWidths(widths, terminal.columns)],
  })
  table.push(...cells)
  return trimLines(table.toString())
}

/** Formats a list of names and values, omitting undefined values. */
export function formatFields(terminal: Terminal, fields: readonly (readonly [string, string | undefined])[]): string {
  const table = new Table({ chars: NO_LINES, style: { head: [], border: [], 'padding-left': 0, 'padding-right': 0 } })
  for (const [name, value] of fields) {
    if (value !== undefined) table.push([terminal.paint('dim', name), printable(value)])
  }
  return trimLines(table.toString())
}

/** Estimates the display width of a text, erring high. Wide characters count as two columns. */
function widthOf(text: string): number {
  return [...text].reduce((sum, sign) => sum + (sign > '\u10ff' && !/[\u2010-\u2027]/.test(sign) ? 2 : 1), 0)
}

/** Shrinks the widest columns until the table fits. */
function fitWidths(widths: readonly number[], columns = Number.POSITIVE_INFINITY): readonly number[] {
  const fitted = [...widths]
  const gaps = NO_LINES.middle.length * (widths.length - 1)
  for (let excess = sum(fitted) + gaps - columns; excess > 0; excess -= 1) {
    const mostOfOthers = Math.max(...fitted.slice(1))
    const widest = mostOfOthers > SHORT_WIDTH ? fitted.indexOf(mostOfOthers, 1) : fitted.indexOf(Math.max(...fitted))
    if ((fitted[widest] ?? 0) <= MIN_WIDTH) break
    fitted[widest] = (fitted[widest] ?? 0) - 1
  }
  return fitted
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, one) => total + one, 0)
}

function trimLines(text: string): string {
  return text.replace(/[ \t]+$/gm, '')
}
