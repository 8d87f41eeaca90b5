import type { Static, TSchema } from 'typebox'
import { Value } from 'typebox/value'

/** Shared between calls; it is stateless when not streaming. */
const UTF_8 = new TextDecoder('utf-8', { fatal: true })

/** Serializes a value as UTF-8 JSON. */
export function encodeJson(value: unknown): Uint8Array<ArrayBuffer> {
  return new TextEncoder().encode(JSON.stringify(value))
}

/** Parses JSON from a string or UTF-8 bytes; undefined if it is invalid. */
export function parseJson(text: string | Uint8Array): unknown {
  try {
    return JSON.parse(typeof text === 'string' ? text : UTF_8.decode(text))
  } catch {
    return undefined
  }
}

/** Parses JSON and validates it against a schema; undefined if it is absent or invalid. */
export function decodeJson<S extends TSchema>(
  schema: S,
  text: string | Uint8Array | null | undefined,
): Static<S> | undefined {
  const value = text === null || text === undefined ? undefined : parseJson(text)
  return Value.Check(schema, value) ? value : undefined
}

/** Whether two values are equal as JSON, ignoring key order. Stops at the first difference. */
export function isSameJson(one: unknown, other: unknown): boolean {
  if (one === other) return true
  if (typeof one !== 'object' || typeof other !== 'object' || one === null || other === null) return false
  if (Array.isArray(one) && Array.isArray(other)) {
    return one.length === other.length && one.every((item, index) => isSameJson(item, other[index]))
  }
  if (Array.isArray(one) || Array.isArray(other)) return false
  const [left, right] = [one as Record<string, unknown>, other as Record<string, unknown>]
  for (const key in left) if (!isSameJson(left[key], right[key])) return false
  for (const key in right) if (left[key] === undefined && right[key] !== undefined) return false
  return true
}

/** Whether a parsed value is an object, and not an array or null. */
export function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
