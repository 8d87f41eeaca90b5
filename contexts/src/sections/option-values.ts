import type { Option, Section } from '../userdata/ini/ini.ts'
import { type Span, spanWithin, trimBlank } from '../userdata/text.ts'
import type { KeySchema, PluginSchema } from './schema.ts'

/** Most entries of one list option. */
export const MAX_ENTRIES = 1000

/** One entry of a list, with its own place. */
export interface Entry {
  readonly text: string
  /** Its place in the list as written, from 0. */
  readonly index: number
  readonly span: Span
}

const TRUE = /^(?:on|yes|true|1)$/i
const FALSE = /^(?:off|no|false|0)$/i

/** Option of a key under any of its spellings; of several, the one that stands last in the text. */
export function findOption(section: Section | undefined, schema: KeySchema): Option | undefined {
  let found: Option | undefined
  for (const name of [schema.key, ...(schema.aliases ?? [])]) {
    const option = section?.options.get(name)
    if (option === undefined) continue
    if (found === undefined || option.keySpan.start.offset > found.keySpan.start.offset) found = option
  }
  return found
}

/** Reads options by the keys of one schema; an unknown key is a bug. */
export function optionFinder(section: Section | undefined, schema: PluginSchema): (key: string) => Option | undefined {
  return (key) => {
    const found = schema.keys.find((one) => one.key === key)
    if (found === undefined) throw new Error(`The schema has no key ${key}`)
    return findOption(section, found)
  }
}

/** @returns undefined for what is neither on nor off */
export function parseBoolean(value: string): boolean | undefined {
  if (TRUE.test(value)) return true
  return FALSE.test(value) ? false : undefined
}

/** @returns undefined for what is no decimal integer that a number holds exactly */
export function parseInteger(value: string): number | undefined {
  if (!/^[+-]?\d{1,15}$/.test(value)) return undefined
  return Number(value)
}

/** Types of options whose values are lists. */
export type ListType = 'list' | 'users' | 'environment' | 'icons' | 'repositories' | 'ssh-keys'

/**
 * Separators of the entries. Blanks separate too where no entry holds any; in lists whose entries may, only when
 * what follows begins like an entry.
 */
const SEPARATORS: Readonly<Record<ListType, RegExp>> = {
  list: /[\s,;]+/g,
  users: /,|(?<![\s;])[\s;]+(?=[A-Za-z_][\w.-]{0,40}:)/g,
  'ssh-keys': /,|(?<![\s;])[\s;]+(?=[A-Za-z_][\w.-]{0,40}:)/g,
  environment: /,/g,
  icons: /%/g,
  repositories: /,|(?<![\s;])[\s;]+(?=[\w.-]{1,253}\|)/g,
}

/** The type of a list option, or undefined for a single value. */
export function listTypeOf({ type }: KeySchema): ListType | undefined {
  return type in SEPARATORS ? (type as ListType) : undefined
}

/** Entries between separators, trimmed; empty ones do not count, those left out do. Of an endless list not many. */
export function splitEntries(option: Option | undefined, type: ListType): readonly Entry[] {
  if (option === undefined) return []
  const { value, valueSpan, leftOut = [] } = option
  const entries: Entry[] = []
  let index = 0
  for (const { from, to } of piecesOf(value, SEPARATORS[type])) {
    const text = trimBlank(value.slice(from, to))
    if (text === '') continue
    const at = value.indexOf(text, from)
    const isLeftOut = leftOut.some((part) => at < part.to && at + text.length > part.from)
    if (!isLeftOut) entries.push({ text, index, span: spanWithin(valueSpan, value, at, text.length) })
    index += 1
    if (index > MAX_ENTRIES) break
  }
  return entries
}

function* piecesOf(value: string, separator: RegExp): Generator<{ readonly from: number; readonly to: number }> {
  let from = 0
  for (const match of value.matchAll(separator)) {
    yield { from, to: match.index }
    from = match.index + match[0].length
  }
  yield { from, to: value.length }
}

/** The value without one pair of double quotes around it; the readers of the old files dropped them. */
export function unquote(value: string): string {
  return value.length >= 2 && value.startsWith('"') && value.endsWith('"') ? value.slice(1, -1) : value
}
