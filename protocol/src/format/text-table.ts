import { printable } from '../encoding/printable.ts'

const GAP = '  '

/** Rows below a heading, columns aligned; cells come from anywhere and are made safe. Empty cells are a dash. */
export function textTable(head: readonly string[], rows: readonly (readonly string[])[]): readonly string[] {
  const lines = [head, ...rows.map((row) => row.map((cell) => (cell === '' ? '-' : printable(cell))))]
  const widths = head.map((_, column) => Math.max(...lines.map((line) => line[column]?.length ?? 0)))
  return lines.map((line) =>
    line
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join(GAP)
      .trimEnd(),
  )
}
