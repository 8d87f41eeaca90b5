import { type ListType, splitEntries } from '../sections/option-values.ts'
import type { Option } from '../userdata/ini.ts'
import { START } from '../userdata/text.ts'

const SEPARATOR: Readonly<Record<ListType, string>> = {
  list: ',',
  users: ',',
  environment: ',',
  icons: '%',
  repositories: ',',
  'ssh-keys': ',',
}

/** One entry of a list as it shall be. */
export interface EntryWish {
  /** The number of entries stands for a new one. */
  readonly index: number
  /** Undefined takes it out. */
  readonly entry: string | undefined
  /** Before the second entry; further ones are separated as the last two are. @default a comma, or what the type wants */
  readonly separator?: string
}

/** Entries of a list as they stand in its value. */
export function entriesOf(value: string, type: ListType): readonly string[] {
  return splitEntries(optionOf(value), type).map(({ text }) => text)
}

/**
 * The value of a list with one entry changed, taken out, or added behind the last one; the others stay as they are written, with
 * what separates them.
 *
 * @returns undefined when the entry would not be one: it holds a separator
 */
export function setEntry(
  value: string,
  type: ListType,
  { index, entry, separator = SEPARATOR[type] }: EntryWish,
): string | undefined {
  const places = splitEntries(optionOf(value), type).map(({ span, text }) => ({
    from: span.start.offset,
    to: span.start.offset + text.length,
  }))
  const expected = places.map(({ from, to }) => value.slice(from, to))
  expected.splice(index, 1, ...(entry === undefined ? [] : [entry]))
  const edited = editedValue(value, separator, places, { index, entry })
  return JSON.stringify(entriesOf(edited, type)) === JSON.stringify(expected) ? edited : undefined
}

interface Place {
  readonly from: number
  readonly to: number
}

function editedValue(
  value: string,
  separator: string,
  places: readonly Place[],
  { index, entry }: { readonly index: number; readonly entry: string | undefined },
): string {
  const [before, place, after] = [places[index - 1], places[index], places[index + 1]]
  if (place === undefined) {
    if (entry === undefined) return value
    // As between the last two.
    const earlier = places[index - 2]
    const between = earlier === undefined || before === undefined ? separator : value.slice(earlier.to, before.from)
    return before === undefined ? entry : value.slice(0, before.to) + between + entry
  }
  if (entry !== undefined) return value.slice(0, place.from) + entry + value.slice(place.to)
  if (after !== undefined) return value.slice(0, place.from) + value.slice(after.from)
  return value.slice(0, before?.to ?? 0)
}

/** The value at the start of a text, so that places in it are indexes. */
function optionOf(value: string): Option {
  const end = { offset: value.length, line: 1, column: value.length + 1 }
  return { key: '', value, keySpan: START, valueSpan: { start: START.start, end } }
}
