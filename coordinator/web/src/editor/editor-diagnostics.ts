import type { Diagnostic as EditorDiagnostic } from '@codemirror/lint'
import type { Text } from '@codemirror/state'
import type { Diagnostic } from '@muster/contexts/userdata/diagnostics/diagnostic.ts'

/**
 * Maximum number of diagnostics shown in the editor, which renders each one. The problem list still shows the total.
 */
const MAX_DIAGNOSTICS = 1000

/**
 * Converts diagnostics to CodeMirror's format. Positions past the end are clamped, because the text may have changed
 * since the analysis.
 */
export function toEditorDiagnostics(diagnostics: readonly Diagnostic[], doc: Text): EditorDiagnostic[] {
  const offsetAt = (line: number, column: number) => {
    if (line > doc.lines) return doc.length
    const target = doc.line(Math.max(line, 1))
    return Math.min(target.from + Math.max(column, 1) - 1, target.to)
  }
  return diagnostics.slice(0, MAX_DIAGNOSTICS).map((diagnostic) => {
    const { start, end } = diagnostic.span
    const from = offsetAt(start.line, start.column)
    return {
      from,
      to: Math.max(from, offsetAt(end.line, end.column)),
      severity: diagnostic.severity,
      source: diagnostic.code,
      message: diagnostic.hint === undefined ? diagnostic.message : `${diagnostic.message}\n${diagnostic.hint}`,
    }
  })
}
