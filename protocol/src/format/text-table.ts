// The better-known string-width would add 40 ms to the start of every command.
import widthOf from 'fast-string-width'
import { printable } from '../encoding/printable.ts'

/** Options for `textTable`. */
export interface TableOptions {
  /** The width to fit into. The first column is truncated last, because it has the names that users type next. */
  readonly columns?: number | undefined
  /** Shown in an empty cell. @default a dash, so that awk finds every column */
  readonly empty?: string
  /** Adds escape sequences to a cell. Row 0 is the header, if there is one. */
  readonly paint?: (cell: string, row: number, column: number) => string
}

const GAP = '  '
const MIN_WIDTH = 4
/** Other columns shrink to this width before the first column is truncated. */
const SHORT_WIDTH = 8

/** Formats the lines of an aligned table. Cells are untrusted, and are sanitized. An empty `head` is left out. */
export function textTable(
  head: readonly string[],
  rows: readonly (readonly string[])[],
  { columns = Number.POSITIVE_INFINITY, empty = '-', paint = (cell) => cell }: TableOptions = {},
): readonly string[] {
  const lines = [
    ...(head.length === 0 ? [] : [head]),
    ...rows.map((row) => row.map((cell) => printable(cell || empty))),
  ]
  const natural = (lines[0] ?? []).map((_, column) =>
    lines.reduce((widest, line) => Math.max(widest, widthOf(line[column] ?? '')), 0),
  )
  const widths = fitWidths(natural, columns)
  return lines.map((line, row) =>
    widths
      .map((width, column) => {
        const cell = truncate(line[column] ?? '', width)
        return paint(cell, row, column) + ' '.repeat(width - widthOf(cell))
      })
      .join(GAP)
      .trimEnd(),
  )
}

function truncate(text: string, width: number): string {
  if (widthOf(text) <= width) return text
  let start = ''
  for (const sign of text) {
    if (widthOf(start + sign) >= width) break
    start += sign
  }
  return `${start}…`
}

/** Shrinks the widest columns until the table fits. */
function fitWidths(widths: readonly number[], columns: number): readonly number[] {
  const fitted = [...widths]
  const total = widths.reduce((sum, width) => sum + GAP.length + width, -GAP.length)
  for (let excess = total - columns; excess > 0; excess -= 1) {
    const mostOfOthers = Math.max(...fitted.slice(1))
    const widest = mostOfOthers > SHORT_WIDTH ? fitted.indexOf(mostOfOthers, 1) : fitted.indexOf(Math.max(...fitted))
    if ((fitted[widest] ?? 0) <= MIN_WIDTH) break
    fitted[widest] = (fitted[widest] ?? 0) - 1
  }
  return fitted
}
