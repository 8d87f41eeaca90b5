/** Converts a 1-based line and column to an offset. Columns past the end of a line are clamped. */
export function offsetOf(text: string, line: number, column: number): number {
  const lines = text.split('\n')
  const index = Math.min(Math.max(line, 1), lines.length) - 1
  const before = lines.slice(0, index).reduce((sum, { length }) => sum + length + 1, 0)
  return before + Math.min(Math.max(column, 1) - 1, lines[index]?.length ?? 0)
}
