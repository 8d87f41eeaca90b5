import { MeshError } from '../mesh-error.ts'

/** Encodes and decodes one type of value as CBOR, within bounds. */
export interface Codec<T> {
  /** @returns a value for `encodeCanonical`. @throws {MeshError} malformed - out of bounds */
  encode(value: T): unknown
  /** @throws {MeshError} malformed - of another type or out of bounds */
  decode(value: unknown): T
}

/** The type of a codec's values. */
export type Decoded<C> = C extends Codec<infer T> ? T : never

const CONTROL_CHARACTERS = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/u

/** An integer from 0 to `max`. @param max - at most 2^53 - 1 */
export function uint(max: number = Number.MAX_SAFE_INTEGER): Codec<number> {
  return checked((value): value is number => Number.isSafeInteger(value) && Number(value) >= 0 && Number(value) <= max)
}

/** One line of text, at most `maxBytes` bytes of UTF-8, without control characters: it may end up in logs and files. */
export function text(maxBytes: number, pattern?: RegExp): Codec<string> {
  return checked(
    (value): value is string =>
      typeof value === 'string' &&
      value.length <= maxBytes &&
      !CONTROL_CHARACTERS.test(value) &&
      new TextEncoder().encode(value).length <= maxBytes &&
      (pattern?.test(value) ?? true),
  )
}

/** A byte string of `min` to `max` bytes. */
export function bytes(min: number, max: number = min): Codec<Uint8Array> {
  return checked(
    (value): value is Uint8Array => value instanceof Uint8Array && value.length >= min && value.length <= max,
  )
}

/** A boolean. */
export const flag: Codec<boolean> = checked((value) => typeof value === 'boolean')

/** One of a list of names, encoded as its index: new names go to the end of the list. */
export function oneOf<const T extends string>(names: readonly T[]): Codec<T> {
  return {
    encode(value) {
      const index = names.indexOf(value)
      if (index < 0) throw malformed()
      return index
    },
    decode(value) {
      const name = typeof value === 'number' ? names[value] : undefined
      if (name === undefined) throw malformed()
      return name
    },
  }
}

/** A list of at most `max` values. */
export function listOf<T>(item: Codec<T>, max: number): Codec<readonly T[]> {
  return {
    encode(values) {
      if (values.length > max) throw malformed()
      return values.map(item.encode)
    },
    decode(value) {
      if (!Array.isArray(value) || value.length > max) throw malformed()
      return value.map((entry: unknown) => item.decode(entry))
    },
  }
}

/** A value with another type in memory than on the wire. */
export function mapped<Wire, T>(wire: Codec<Wire>, toWire: (value: T) => Wire, fromWire: (value: Wire) => T): Codec<T> {
  return { encode: (value) => wire.encode(toWire(value)), decode: (value) => fromWire(wire.decode(value)) }
}

/** A field of a struct. Its key identifies it on the wire and is never reused. */
interface Field<T, Optional extends boolean> {
  readonly key: number
  readonly codec: Codec<T>
  readonly isOptional: Optional
}

/** A required field. */
export function field<T>(key: number, codec: Codec<T>): Field<T, false> {
  return { key, codec, isOptional: false }
}

/** An optional field. */
export function optional<T>(key: number, codec: Codec<T>): Field<T, true> {
  return { key, codec, isOptional: true }
}

type Fields = Readonly<Record<string, Field<unknown, boolean>>>
type OptionalKeys<F> = { [K in keyof F]: F[K] extends Field<unknown, true> ? K : never }[keyof F]
type ValueOf<F> = F extends Field<infer T, boolean> ? T : never

/** The type of a struct codec's values. */
export type Struct<F> = { readonly [K in Exclude<keyof F, OptionalKeys<F>>]: ValueOf<F[K]> } & {
  readonly [K in OptionalKeys<F>]?: ValueOf<F[K]>
}

/** An object, encoded as a map with integer keys. Unknown fields are ignored. */
export function struct<F extends Fields>(fields: F): Codec<Struct<F>> {
  const entries = Object.entries(fields) as [string, Field<unknown, boolean>][]
  return {
    encode(value) {
      const known: Readonly<Record<string, unknown>> = value
      const map = new Map<number, unknown>()
      for (const [name, { key, codec, isOptional }] of entries) {
        const inner = known[name]
        if (inner === undefined && isOptional) continue
        map.set(key, codec.encode(inner))
      }
      return map
    },
    decode(value) {
      if (!(value instanceof Map)) throw malformed()
      const result: Record<string, unknown> = {}
      for (const [name, { key, codec, isOptional }] of entries) {
        if (!value.has(key) && isOptional) continue
        result[name] = codec.decode(value.get(key))
      }
      return result as Struct<F>
    },
  }
}

function checked<T>(accepts: (value: unknown) => value is T): Codec<T> {
  const check = (value: unknown) => {
    if (!accepts(value)) throw malformed()
    return value
  }
  return { encode: check, decode: check }
}

function malformed(): MeshError {
  return new MeshError('malformed', 'A field is missing, of the wrong type or out of bounds', {
    hint: 'The peer may run a different version, or be faulty or malicious.',
  })
}
