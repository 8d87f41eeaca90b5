import { printable, shorten } from '@muster/protocol/encoding/printable.ts'
import { splitLines } from '../text.ts'
import type { Diagnostic } from './diagnostic.ts'
import { maskSecretLine } from './secret-keys.ts'

/** Maximum width of a source line excerpt. */
const MAX_SOURCE_WIDTH = 120

/** Options for `annotate`. */
export interface AnnotateOptions {
  /** File name, or another label for the source of the text. */
  readonly file: string
}

/**
 * Formats diagnostics like a compiler: `FILE:LINE:COLUMN: severity[code]: message`, the source line with carets, and
 * the hint. The output ends with LF, or is empty. Secret values are masked.
 */
export function annotate(diagnostics: readonly Diagnostic[], text: string, options: AnnotateOptions): string {
  const lines = splitLines(text)
  return diagnostics.map((one) => `${annotateOne(one, lines[one.span.start.line - 1]?.text, options)}\n`).join('')
}

/** `FILE:LINE:COLUMN: severity[code]: message` */
function diagnosticHeadline(diagnostic: Diagnostic, file: string): string {
  const { start } = diagnostic.span
  const location = `${printable(file)}:${start.line}:${start.column}`
  return `${location}: ${diagnostic.severity}[${diagnostic.code}]: ${printable(diagnostic.message)}`
}

function annotateOne(diagnostic: Diagnostic, source: string | undefined, options: AnnotateOptions): string {
  const head = diagnosticHeadline(diagnostic, options.file)
  const rows = [head]
  if (source !== undefined && source !== '') rows.push(...markedSource(diagnostic, maskSecretLine(source)))
  if (diagnostic.hint !== undefined) rows.push(`  hint: ${printable(diagnostic.hint)}`)
  return rows.join('\n')
}

/** Returns the source line, or an excerpt of a long one, and a row of carets. */
function markedSource(diagnostic: Diagnostic, source: string): readonly string[] {
  const { start, end } = diagnostic.span
  const gutter = `${start.line}`.padStart(5)
  const column = Math.min(start.column - 1, source.length)
  const from = column < MAX_SOURCE_WIDTH - 20 ? 0 : column - 20
  const shown = shorten(printable(source.slice(from).replaceAll('\t', ' ')), MAX_SOURCE_WIDTH)
  const lastColumn = end.line === start.line ? end.column - 1 : source.length
  const width = Math.max(1, Math.min(lastColumn - column, shown.length - (column - from)))
  const lead = from > 0 ? '…' : ''
  return [
    `${gutter} | ${lead}${shown}`,
    `${' '.repeat(gutter.length)} | ${' '.repeat(lead.length + column - from)}${'^'.repeat(width)}`,
  ]
}
