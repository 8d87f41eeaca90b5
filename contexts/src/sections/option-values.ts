import type { Option, Section } from '../userdata/ini/ini.ts'
import { type Span, spanWithin, trimBlank } from '../userdata/text.ts'
import type { KeySchema, PluginSchema } from './schema.ts'

/** Maximum number of entries in a list option. */
export const MAX_ENTRIES = 1000

/** One entry of a list, with its span. */
export interface Entry {
  readonly text: string
  /** Index in the list as written. */
  readonly index: number
  readonly span: Span
}

const TRUE = /^(?:on|yes|true|1)$/i
const FALSE = /^(?:off|no|false|0)$/i

/** Finds an option by key or alias. If there are several, the last one in the text wins. */
export function findOption(section: Section | undefined, schema: KeySchema): Option | undefined {
  let found: Option | undefined
  for (const name of [schema.key, ...(schema.aliases ?? [])]) {
    const option = section?.options.get(name)
    if (option === undefined) continue
    if (found === undefined || option.keySpan.start.offset > found.keySpan.start.offset) found = option
  }
  return found
}

/** Returns a lookup function for a schema's keys. It throws for a key that is not in the schema. */
export function optionFinder(section: Section | undefined, schema: PluginSchema): (key: string) => Option | undefined {
  return (key) => {
    const found = schema.keys.find((one) => one.key === key)
    if (found === undefined) throw new Error(`The schema has no key ${key}`)
    return findOption(section, found)
  }
}

/** Parses on/off and their synonyms. Returns undefined for anything else. */
export function parseBoolean(value: string): boolean | undefined {
  if (TRUE.test(value)) return true
  return FALSE.test(value) ? false : undefined
}

/** Parses a decimal integer of up to 15 digits. Returns undefined for anything else. */
export function parseInteger(value: string): number | undefined {
  if (!/^[+-]?\d{1,15}$/.test(value)) return undefined
  return Number(value)
}

/** Types of options whose values are lists. */
export type ListType = 'list' | 'users' | 'environment' | 'icons' | 'repositories' | 'ssh-keys'

/**
 * Entry separators by list type. Whitespace also separates entries, but in lists whose entries may contain it, only if
 * the following text looks like a new entry.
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

/**
 * Splits a list into trimmed entries. Empty entries get no index; left-out ones keep theirs. Stops after `MAX_ENTRIES`.
 */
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

/** Strips one pair of surrounding double quotes, as the legacy readers did. */
export function unquote(value: string): string {
  return value.length >= 2 && value.startsWith('"') && value.endsWith('"') ? value.slice(1, -1) : value
}
