import { compareStrings } from '@muster/protocol/compare-strings.ts'

/** A JSON Schema, with the keywords that are inspected here. */
export interface Schema {
  type?: string
  description?: string
  default?: unknown
  enum?: unknown[]
  examples?: unknown[]
  required?: string[]
  properties?: Record<string, Schema>
  additionalProperties?: Schema | boolean
  items?: Schema
  anyOf?: Schema[]
  $ref?: string
}

/** Collects the `components.schemas` of a document. */
export interface NamedSchemas {
  readonly components: Record<string, Schema>
  /**
   * Returns the schema with references in place of its named parts, which are added to `components`.
   *
   * @param fallbackName - names the schema itself if it is an object without a name
   */
  refer(schema: Schema, fallbackName?: string): Schema
}

/**
 * Recognizes schemas by their structure. Routes hold copies of them, and an `$id` on each would also change how requests
 * are validated and responses serialized.
 *
 * @param exported - values by name, of which only object, union and enum schemas count
 * @param examples - by schema name; a page gets the example of its items
 */
export function createNamedSchemas(
  exported: Readonly<Record<string, unknown>>,
  examples: Readonly<Record<string, unknown>>,
): NamedSchemas {
  const components: Record<string, Schema> = {}
  const names = new Map<string, string | undefined>()
  for (const [name, value] of Object.entries(exported)) {
    if (!deservesName(value)) continue
    const key = fingerprint(value)
    // Of two names for one structure, either would be wrong in some places.
    names.set(key, names.has(key) ? undefined : name)
  }

  function identify(schema: Schema): { name: string | undefined; example?: unknown } {
    const name = names.get(fingerprint(schema))
    if (name !== undefined) return { name, example: examples[name] }
    const { items, nextCursor, ...others } = schema.properties ?? {}
    if (items?.items === undefined || nextCursor === undefined || Object.keys(others).length > 0) return { name }
    const item = identify(items.items)
    return { name: item.name && `${item.name}Page`, example: item.example && { items: [item.example] } }
  }

  function refer(schema: Schema, fallbackName?: string): Schema {
    if (!deservesName(schema)) return referInside(schema)
    const { name = fallbackName, example = examples[name ?? ''] } = identify(schema)
    if (name === undefined) return referInside(schema)
    // The description belongs to this use of the schema.
    const { description, ...shared } = schema
    components[name] ??= { ...referInside(shared), ...(example === undefined ? {} : { examples: [example] }) }
    return { $ref: `#/components/schemas/${name}`, ...(description === undefined ? {} : { description }) }
  }

  function referInside(schema: Schema): Schema {
    const { anyOf, ...result } = schema
    const { properties, required, items, additionalProperties } = schema
    // Generators turn an enum into one type, but a union of literals into a type for each.
    if (anyOf?.every((member) => member.type === 'string' && member.enum !== undefined)) {
      return { ...result, type: 'string', enum: anyOf.flatMap((member) => member.enum) }
    }
    if (anyOf) return { ...result, anyOf: anyOf.map((member) => refer(member)) }
    if (items) result.items = refer(items)
    if (typeof additionalProperties === 'object') result.additionalProperties = refer(additionalProperties)
    if (properties)
      result.properties = Object.fromEntries(Object.entries(properties).map(([key, one]) => [key, refer(one)]))
    // The server fills in defaults before it validates.
    if (required) result.required = required.filter((key) => properties?.[key]?.default === undefined)
    return result
  }

  return { components, refer }
}

function deservesName(value: unknown): boolean {
  return typeof value === 'object' && value !== null && ['properties', 'anyOf', 'enum'].some((key) => key in value)
}

/** A text that is the same for a schema and for the copy that `@fastify/swagger` has converted to OpenAPI. */
function fingerprint(schema: unknown): string {
  return JSON.stringify(schema, (key, value: unknown) => {
    if (key === 'description' && typeof value === 'string') return undefined
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
    const entries = Object.entries(value).map(([keyword, inner]): [string, unknown] => {
      if (keyword === 'const') return ['enum', [inner]]
      return keyword === 'patternProperties' ? ['additionalProperties', Object.values(inner)[0]] : [keyword, inner]
    })
    return Object.fromEntries(entries.sort(([left], [right]) => compareStrings(left, right)))
  })
}
