/**
 * An idempotent change to the lines of a text file.
 *
 * - `set`: sets the line `KEY<separator>VALUE`, matching the key exactly. The first match is replaced and later ones
 * are removed; without a match, the line is appended. `value: undefined` removes the key. `isSecret` masks the value.
 * `isList` marks a value of unquoted, comma-separated entries, to which several plugins may contribute.
 * - `first-line`: makes this the first line, and removes other copies of it. It may be several lines.
 * - `line`: appends this line if it is missing.
 * - `replace-first`: replaces the first matching line with `line`, and comments out later matches with `# `. Without a
 * match, `line` is appended. A line equal to `line` counts as the first match.
 */
export type TextEdit =
  | {
      readonly edit: 'set'
      readonly key: string
      readonly value: string | undefined
      readonly separator: string
      readonly isSecret?: boolean
      readonly isList?: boolean
    }
  | { readonly edit: 'first-line'; readonly line: string }
  | { readonly edit: 'line'; readonly line: string }
  | { readonly edit: 'replace-first'; readonly pattern: string; readonly line: string }
