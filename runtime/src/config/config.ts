import { readFile } from 'node:fs/promises'
import { isAbsolute } from 'node:path'
import { decodeText, TextError } from '@muster/protocol/encoding/text.ts'
import { UPGRADE_NOTES } from '@muster/protocol/release/upgrade-notes.ts'
import { parse as parseIni } from 'ini'
import { systemCode } from '../files/system-error.ts'
import { ConfigError } from './config-error.ts'

/** Parses the text of one key into a value, or returns an error message in `problem`. */
export type FieldDecoder<T> = (text: string) => { readonly value: T } | { readonly problem: string }

/** One key of a configuration file; without a default it is required. */
export interface Field<T> {
  readonly decode: FieldDecoder<T>
  readonly default?: T
}

/** Keys of a file by name; a key of a section is written `section.key`. */
export type Fields = Readonly<Record<string, Field<unknown>>>

/** The typed result for some fields. */
export type ConfigOf<F extends Fields> = { readonly [K in keyof F]: F[K] extends Field<infer T> ? T : never }

/** Any text that is not empty. */
export const text: FieldDecoder<string> = (value) => (value === '' ? { problem: 'must not be empty' } : { value })

/** `true`/`yes`/`on`/`1` and their opposites, in any case. */
export const flag: FieldDecoder<boolean> = (value) => {
  if (/^(true|yes|on|1)$/i.test(value)) return { value: true }
  if (/^(false|no|off|0)$/i.test(value)) return { value: false }
  return { problem: 'must be true or false' }
}

/** Accepts an integer within a range. */
export function integer(minimum: number, maximum: number): FieldDecoder<number> {
  return (value) => {
    const number = /^-?\d{1,15}$/.test(value) ? Number(value) : Number.NaN
    if (number >= minimum && number <= maximum) return { value: number }
    return { problem: `must be a whole number from ${minimum} to ${maximum}` }
  }
}

/** Accepts one of the given choices. */
export function oneOf<const T extends string>(...choices: readonly T[]): FieldDecoder<T> {
  return (value) => {
    const found = choices.find((choice) => choice === value)
    return found === undefined ? { problem: `must be one of ${choices.join(', ')}` } : { value: found }
  }
}

/**
 * Reads a configuration file.
 *
 * @param isOptional - treat a missing file as empty
 * @throws {ConfigError} unreadable, invalid
 */
export async function readConfigText(path: string, isOptional = false): Promise<string> {
  let bytes: Uint8Array
  try {
    bytes = await readFile(path)
  } catch (cause) {
    if (isOptional && systemCode(cause) === 'ENOENT') return ''
    throw new ConfigError('unreadable', `${path} cannot be read (${systemCode(cause) ?? 'error'})`, {
      cause,
      hint: 'Check that the file exists and that this user can read it.',
    })
  }
  return decodeConfigBytes(bytes, path)
}

/** Decodes a file of settings or credentials. @throws {ConfigError} invalid */
export function decodeConfigBytes(bytes: Uint8Array, path: string): string {
  try {
    return decodeText(bytes, path)
  } catch (cause) {
    if (!(cause instanceof TextError)) throw cause
    throw new ConfigError('invalid', cause.message, { cause, hint: cause.hint })
  }
}

/**
 * Decodes a configuration file into a frozen object. `path` is only used in messages.
 *
 * @throws {ConfigError} missing, invalid — naming file, line, column and key, all problems at once
 */
export function decodeConfigText<F extends Fields>(content: string, path: string, fields: F): ConfigOf<F> {
  const given = flatten(parse(content))
  const problems: string[] = []
  let hasInvalid = false
  const result: Record<string, unknown> = {}

  for (const [key, value] of given) {
    const field = fields[key]
    const decoded = field?.decode(value)
    if (decoded === undefined) problems.push(`${where(path, content, key, 'key')}: unknown key "${key}"`)
    else if ('problem' in decoded) problems.push(`${where(path, content, key, 'value')}: ${key} ${decoded.problem}`)
    else result[key] = decoded.value
    hasInvalid ||= decoded === undefined || 'problem' in decoded
  }
  for (const [key, field] of Object.entries(fields)) {
    if (given.has(key)) continue
    if (!('default' in field)) problems.push(`${path}: ${key} is missing`)
    result[key] = field.default
  }
  if (problems.length > 0) {
    const hasUnknown = given.keys().some((key) => fields[key] === undefined)
    throw new ConfigError(hasInvalid ? 'invalid' : 'missing', problems.join('\n'), {
      hint: `Fix ${path}. Valid keys are ${Object.keys(fields).join(', ')}.${hasUnknown ? `\n${UPGRADE_NOTES}` : ''}`,
    })
  }
  return Object.freeze(result) as ConfigOf<F>
}

/** Prefixes field names with a section name. */
export function sectionFields(section: string, fields: Fields): Fields {
  return Object.fromEntries(Object.entries(fields).map(([key, field]) => [`${section}.${key}`, field]))
}

/** Extracts one section's values from a file that was decoded with `sectionFields`. */
export function sectionValues<F extends Fields>(
  section: string,
  fields: F,
  file: Readonly<Record<string, unknown>>,
): ConfigOf<F> {
  return Object.fromEntries(Object.keys(fields).map((key) => [key, file[`${section}.${key}`]])) as ConfigOf<F>
}

/** Reads one raw value without validating the file. Returns undefined if the key is missing. */
export function valueIn(content: string, key: string): string | undefined {
  return flatten(parse(content)).get(key)
}

/** Names of the sections of one kind: `cern` for `[provider cern]`. */
export function sectionNames(content: string, kind: string): readonly string[] {
  return Object.entries(parse(content)).flatMap(([section, value]) =>
    typeof value === 'object' && section.startsWith(`${kind} `) ? [section.slice(kind.length + 1).trim()] : [],
  )
}

/** A comment needs a space before it. The library would start one at any `#` or `;`, as in `/data/lab#2`. */
function parse(content: string): object {
  return parseIni(
    content.replaceAll(/^([ \t]*[^\s#;[=][^=\n]*=)(.*)$/gm, (_, key: string, rest: string) => {
      const quoted = /^[ \t]*("(?:[^"\\]|\\.)*"|'[^']*')[ \t]*(?:[#;].*)?$/.exec(rest)?.[1]
      return key + (quoted ?? rest.replace(/[ \t][#;].*/, '').replaceAll(/\\.|([#;])/g, escapeComment))
    }),
  )
}

function escapeComment(match: string, sign: string | undefined): string {
  return sign === undefined ? match : `\\${sign}`
}

/** Flattens the parser's nested objects and booleans into `section.key` strings. */
function flatten(tree: object, prefix = ''): ReadonlyMap<string, string> {
  const flat = new Map<string, string>()
  for (const [key, value] of Object.entries(tree)) {
    const name = `${prefix}${key}`
    if (typeof value === 'object' && value !== null) {
      for (const [inner, text] of flatten(value, `${name}.`)) flat.set(inner, text)
    } else flat.set(name, String(value))
  }
  return flat
}

/**
 * Locates a key or its value as `file:line:column`. The parser keeps no positions, so each line is parsed separately.
 */
function where(path: string, content: string, key: string, part: 'key' | 'value'): string {
  let section = ''
  let found = path
  for (const [index, line] of content.split('\n').entries()) {
    if (/^\[.*\]\s*$/.test(line)) section = line
    // If a key is repeated, the last value wins.
    else if (flatten(parse(`${section}\n${line}`)).has(key)) {
      const before = (part === 'value' ? /^[^=]*=[ \t]*/.exec(line) : null) ?? /^\s*/.exec(line)
      found = `${path}:${index + 1}:${(before?.[0].length ?? 0) + 1}`
    }
  }
  return found
}

/** An absolute path. */
export const absolutePath: FieldDecoder<string> = (value) =>
  isAbsolute(value) ? { value } : { problem: 'must be an absolute path' }
