import type { Diagnostic } from '../diagnostics/diagnostic.ts'
import type { Span } from '../text.ts'

/** One option of a section. If a key is repeated, the last one wins. */
export interface Option {
  /** Lower case. */
  readonly key: string
  readonly value: string
  readonly keySpan: Span
  /** Span of the value as written, without an inline comment; empty at the separator's end for an empty value. */
  readonly valueSpan: Span
  /** Line number in the decoded text, if the option came from an encoded part. */
  readonly encodedLine?: number
  /** Index ranges (`to` exclusive) of the value that are unusable. List entries inside them are skipped. */
  readonly leftOut?: readonly { readonly from: number; readonly to: number }[]
}

/** All sections with the same name (case-insensitive), merged in order. */
export interface Section {
  /** Lower case. */
  readonly name: string
  /** The first header. */
  readonly span: Span
  /** Effective options by lower-case key. */
  readonly options: ReadonlyMap<string, Option>
}

/** The INI part of a context: effective sections by lowercase name, and diagnostics for dropped lines. */
export interface IniPart {
  readonly sections: ReadonlyMap<string, Section>
  readonly diagnostics: readonly Diagnostic[]
}
