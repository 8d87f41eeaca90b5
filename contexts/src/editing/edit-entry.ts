import { type ListType, splitEntries } from '../sections/option-values.ts'
import type { Option } from '../userdata/ini/ini.ts'
import { START } from '../userdata/text.ts'

const SEPARATOR: Readonly<Record<ListType, string>> = {
  list: ',',
  users: ',',
  environment: ',',
  icons: '%',
  repositories: ',',
  'ssh-keys': ',',
}

/** An edit to one entry of a list. */
export interface EntryEdit {
  /** Index of the entry. Use the list's length to append. */
  readonly index: number
  /** New content. Undefined removes the entry. */
  readonly entry: string | undefined
  /** Separator before the second entry. Later entries reuse the last one. @default the separator of the list type */
  readonly separator?: string
}

/** Splits a list value into its entries, as written. */
export function entriesOf(value: string, type: ListType): readonly string[] {
  return splitEntries(optionOf(value), type).map(({ text }) => text)
}

/**
 * Changes, removes or appends one entry of a list value, preserving the other entries and their separators.
 *
 * @returns the edited value, or undefined if the entry contains a separator
 */
export function setEntry(
  value: string,
  type: ListType,
  { index, entry, separator = SEPARATOR[type] }: EntryEdit,
): string | undefined {
  const ranges = splitEntries(optionOf(value), type).map(({ span, text }) => ({
    from: span.start.offset,
    to: span.start.offset + text.length,
  }))
  const expected = ranges.map(({ from, to }) => value.slice(from, to))
  expected.splice(index, 1, ...(entry === undefined ? [] : [entry]))
  const edited = editedValue(value, separator, ranges, { index, entry })
  return JSON.stringify(entriesOf(edited, type)) === JSON.stringify(expected) ? edited : undefined
}

interface Range {
  readonly from: number
  readonly to: number
}

function editedValue(
  value: string,
  separator: string,
  ranges: readonly Range[],
  { index, entry }: { readonly index: number; readonly entry: string | undefined },
): string {
  const [before, range, after] = [ranges[index - 1], ranges[index], ranges[index + 1]]
  if (range === undefined) {
    if (entry === undefined) return value
    // Reuse the separator between the last two entries.
    const earlier = ranges[index - 2]
    const between = earlier === undefined || before === undefined ? separator : value.slice(earlier.to, before.from)
    return before === undefined ? entry : value.slice(0, before.to) + between + entry
  }
  if (entry !== undefined) return value.slice(0, range.from) + entry + value.slice(range.to)
  if (after !== undefined) return value.slice(0, range.from) + value.slice(after.from)
  return value.slice(0, before?.to ?? 0)
}

/** Wraps a value as an option at offset 0, so that span offsets are string indexes. */
function optionOf(value: string): Option {
  const end = { offset: value.length, line: 1, column: value.length + 1 }
  return { key: '', value, keySpan: START, valueSpan: { start: START.start, end } }
}
