import { type Static, type TSchema, Type } from 'typebox'
import { Value } from 'typebox/value'
import { isRecord, parseJson } from '../encoding/json.ts'
import { damagedData, newerData } from './stored-error.ts'

/** A kind of JSON data that Muster stores. Its schema may only grow: see `tests/releases`. */
export interface StoredFormat<S extends TSchema = TSchema> {
  /** The name under which releases freeze the schema, such as `vm-agent/history`. It never changes. */
  readonly name: string
  readonly schema: S
  /** How the user recovers if the data is damaged. Undefined for a cache, which resets instead. */
  readonly recovery: string | undefined
  /** Converts what an earlier release wrote to the current form. It gets unchecked data, and passes on all else. */
  readonly convert?: (value: unknown) => unknown
}

/** A format that is not a cache. */
export interface DurableFormat<S extends TSchema = TSchema> extends StoredFormat<S> {
  readonly recovery: string
}

const declared = new Map<string, StoredFormat>()

/** Declares data that must never be taken for absent, or overwritten, when it cannot be read. */
export function storedFormat<S extends TSchema>(
  name: string,
  schema: S,
  options: { readonly recovery: string; readonly convert?: (value: unknown) => unknown },
): DurableFormat<S> {
  return declare({ name, schema, ...options })
}

/** Declares data that Muster can rebuild without any loss, so that it counts as absent when it cannot be read. */
export function cacheFormat<S extends TSchema>(name: string, schema: S): StoredFormat<S> {
  return declare({ name, schema, recovery: undefined })
}

function declare<Format extends StoredFormat>(format: Format): Format {
  declared.set(format.name, format)
  return format
}

/** The formats of all modules that have been loaded, which is what a release freezes. */
export function declaredFormats(): readonly StoredFormat[] {
  return [...declared.values()]
}

/**
 * The one reader of stored data. Returns it in the current form, or undefined if there is none.
 *
 * @param content - undefined only if nothing is stored. An empty file is damaged.
 * @param where - names the data in messages; usually a path
 * @throws {StoredDataError} state-damaged, state-newer
 */
export function decodeStored<S extends TSchema>(
  format: DurableFormat<S>,
  content: string | Uint8Array,
  where: string,
): Static<S>
export function decodeStored<S extends TSchema>(
  format: StoredFormat<S>,
  content: string | Uint8Array | undefined,
  where: string,
): Static<S> | undefined
export function decodeStored<S extends TSchema>(
  format: StoredFormat<S>,
  content: string | Uint8Array | undefined,
  where: string,
): Static<S> | undefined {
  if (content === undefined) return undefined
  const value = parseJson(content)
  if (value !== undefined) return checkStored(format, value, where)
  return rejectStored(format, where, content.length === 0 ? 'it is empty' : 'it is not valid JSON')
}

/** Like `decodeStored`, for a value that has been parsed. @throws {StoredDataError} state-damaged, state-newer */
export function checkStored<S extends TSchema>(format: DurableFormat<S>, stored: unknown, where: string): Static<S>
export function checkStored<S extends TSchema>(
  format: StoredFormat<S>,
  stored: unknown,
  where: string,
): Static<S> | undefined
export function checkStored<S extends TSchema>(
  format: StoredFormat<S>,
  stored: unknown,
  where: string,
): Static<S> | undefined {
  if (isNewer(format.schema, stored)) {
    if (format.recovery === undefined) return undefined
    throw newerData(where)
  }
  const value = format.convert === undefined ? stored : format.convert(stored)
  if (Value.Check(format.schema, value)) return value
  if (format.recovery === undefined) return undefined
  const schema = withoutSizeLimits(format.schema)
  if (Value.Check(schema, value)) return value
  // The validator's message describes the schema. It never quotes the value, which may be a secret.
  const [error] = Value.Errors(schema, value)
  return rejectStored(format, where, `${error?.instancePath || 'its content'} ${error?.message ?? 'is invalid'}`)
}

/** Handles data that cannot be read, such as an oversized file. Only a cache returns. @throws {StoredDataError} */
export function rejectStored(format: StoredFormat, where: string, problem: string): undefined {
  if (format.recovery === undefined) return undefined
  throw damagedData(where, problem, format.recovery)
}

/** Size limits are for what others send. What Muster itself has stored beyond one is not damaged, and must not be lost. */
function withoutSizeLimits<S extends TSchema>(schema: S): S {
  const isLimit = (key: string, value: unknown) =>
    /^max(?:Length|Items|Properties)$/.test(key) && typeof value === 'number'
  return JSON.parse(JSON.stringify(schema, (key, value) => (isLimit(key, value) ? undefined : value)))
}

/** The fields that can hold a format's version: a number, or a text that ends with one, such as `muster-backup/1`. */
const VERSION_FIELDS = ['version', 'format', 'v']

/** A format whose schema fixes no version is at version 1, so that a later release can still raise it. */
function isNewer(schema: TSchema, value: unknown): boolean {
  if (!isRecord(value) || Type.IsUnknown(schema)) return false
  const properties = 'properties' in schema && isRecord(schema.properties) ? schema.properties : {}
  for (const field of VERSION_FIELDS) {
    const property = properties[field]
    if (isRecord(property) && 'const' in property) return isLater(value[field], property['const'])
  }
  return !('version' in properties) && isLater(value['version'], 1)
}

function isLater(found: unknown, known: unknown): boolean {
  if (typeof found === 'number' && typeof known === 'number') return found > known
  if (typeof found !== 'string' || typeof known !== 'string') return false
  const prefix = known.replace(/\d+$/, '')
  return found.startsWith(prefix) && Number(found.slice(prefix.length)) > Number(known.slice(prefix.length))
}
