import { type TProperties, type TSchema, Type } from 'typebox'
import { ClusterFile } from './file-schema.ts'

/** A key that is not in the schema. */
export interface UnknownKey {
  readonly path: readonly (string | number)[]
  /** The valid keys at that position, for "did you mean" hints. */
  readonly validKeys: readonly string[]
}

/** Finds all keys in a parsed definition file that its schema does not have. */
export function unknownKeys(tree: unknown): readonly UnknownKey[] {
  return findUnknownKeys(tree, ClusterFile, [])
}

function findUnknownKeys(value: unknown, schema: TSchema, path: UnknownKey['path']): readonly UnknownKey[] {
  if (Array.isArray(value)) return value.flatMap((item, index) => findUnknownKeys(item, schema, [...path, index]))
  const properties = propertiesOf(schema)
  const validKeys = Object.keys(properties)
  // Without fixed keys, the value is a scalar or a free-form map such as `parameters`.
  if (typeof value !== 'object' || value === null || validKeys.length === 0) return []
  return Object.entries(value).flatMap(([key, item]) => {
    const child = validKeys.includes(key) ? properties[key] : undefined
    return child === undefined ? [{ path: [...path, key], validKeys }] : findUnknownKeys(item, child, [...path, key])
  })
}

/** The properties of an object schema, of a list's items, or of all alternatives of a union. */
function propertiesOf(schema: TSchema): TProperties {
  if (Type.IsArray(schema)) return propertiesOf(schema.items)
  if (Type.IsUnion(schema)) return Object.assign({}, ...schema.anyOf.map(propertiesOf))
  return Type.IsObject(schema) ? schema.properties : {}
}
