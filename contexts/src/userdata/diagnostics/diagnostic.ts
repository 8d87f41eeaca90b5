import type { Span } from '../text.ts'

/**
 * Severity of a diagnostic. `error`: the affected part is left out and the rest is used · `warning`: probably a mistake
 * · `info`: for information only. With `--strict`, any error or warning rejects the whole context.
 */
export type Severity = 'error' | 'warning' | 'info'

/** One problem in a user-written text, with its location. All problems in a text are reported together. */
export interface Diagnostic {
  readonly severity: Severity
  /** Kebab-case, stable; documented in docs/reference/diagnostics.md. */
  readonly code: string
  readonly message: string
  /** The next step, for example a did-you-mean. */
  readonly hint?: string
  readonly span: Span
}

/** Whether a diagnostic is an error, which means that something is left out. */
export function isError({ severity }: Diagnostic): boolean {
  return severity === 'error'
}
