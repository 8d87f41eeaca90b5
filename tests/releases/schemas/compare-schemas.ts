/** The part of JSON Schema that TypeBox produces for Muster's formats. */
export interface Schema {
  readonly type?: string
  readonly const?: unknown
  readonly enum?: readonly unknown[]
  readonly anyOf?: readonly Schema[]
  readonly allOf?: readonly Schema[]
  readonly properties?: Readonly<Record<string, Schema>>
  readonly patternProperties?: Readonly<Record<string, Schema>>
  readonly propertyNames?: Schema
  readonly additionalProperties?: Schema | boolean
  readonly required?: readonly string[]
  readonly items?: Schema | readonly Schema[]
  readonly default?: unknown
  readonly [limit: string]: unknown
}

/** Options of {@link findBreaks}. */
export interface Comparison {
  /** Whether a field that only the writer knows is a break, because the reader would refuse it or lose it. */
  readonly needsEveryField: boolean
}

const ANY_KEY = '^[\\s\\S]*$'
const UPPER_LIMITS = ['maximum', 'exclusiveMaximum', 'maxLength', 'maxItems', 'maxProperties']
const LOWER_LIMITS = ['minimum', 'exclusiveMinimum', 'minLength', 'minItems', 'minProperties']
const EXACT_RULES = ['pattern', 'format', 'uniqueItems', 'multipleOf']

/** Lists the ways in which a value that is valid for `writer` can fail at `reader`, such as `.name is required`. */
export function findBreaks(writer: Schema, reader: Schema, comparison: Comparison, path = ''): readonly string[] {
  const candidates = alternativesOf(reader)
  const breaks = alternativesOf(writer).flatMap((written) => {
    const results = candidates
      .filter((candidate) => isSameKind(written, candidate))
      .map((candidate) => compareAlternatives(written, candidate, comparison, path))
    const [closest] = results.toSorted((left, right) => left.length - right.length)
    return closest ?? [`${path} cannot be ${describeKind(written)}`.trim()]
  })
  return [...new Set(breaks)]
}

/** Unions and enumerations become a list of schemas that are neither. */
function alternativesOf(schema: Schema): readonly Schema[] {
  if (schema.anyOf !== undefined) return schema.anyOf.flatMap(alternativesOf)
  if (schema.enum !== undefined) return schema.enum.map((value) => ({ const: value }))
  if (schema.allOf === undefined) return [schema]
  return schema.allOf
    .map(alternativesOf)
    .reduce((merged, next) => merged.flatMap((left) => next.map((right) => intersect(left, right))))
}

function intersect(left: Schema, right: Schema): Schema {
  const properties = { ...left.properties, ...right.properties }
  return { ...left, ...right, properties, required: [...(left.required ?? []), ...(right.required ?? [])] }
}

function typeOf(schema: Schema): string | undefined {
  if (!('const' in schema)) return schema.type
  return Number.isInteger(schema.const) ? 'integer' : typeof schema.const
}

/** The fields with a fixed value, which tell the members of a union apart. */
function tagsOf({ properties = {}, required = [] }: Schema): readonly (readonly [string, unknown])[] {
  return required.flatMap((name) => ('const' in (properties[name] ?? {}) ? [[name, properties[name]?.const]] : []))
}

function isSameKind(written: Schema, read: Schema): boolean {
  if ('const' in read) return written.const === read.const
  const [writtenType, readType] = [typeOf(written), typeOf(read)]
  if (readType === undefined || (readType === 'number' && writtenType === 'integer')) return true
  const tags = new Map(tagsOf(read))
  return writtenType === readType && tagsOf(written).every(([name, tag]) => !tags.has(name) || tags.get(name) === tag)
}

function describeKind(schema: Schema): string {
  if ('const' in schema) return JSON.stringify(schema.const)
  const tags = tagsOf(schema)
  return tags.length === 0 ? (schema.type ?? 'just anything') : JSON.stringify(Object.fromEntries(tags))
}

function compareAlternatives(written: Schema, read: Schema, comparison: Comparison, path: string): readonly string[] {
  if ('const' in written || read.type === undefined) return []
  const [tag] = tagsOf(written)
  const inner = tag === undefined || tag[0] === 'version' ? path : `${path}<${tag[1]}>`
  return [
    ...compareLimits(written, read).map((limit) => `${path} has another ${limit}`.trim()),
    ...compareItems(written, read, comparison, path),
    ...compareFields(written, read, comparison, inner),
    ...compareRecords(written, read, comparison, path),
  ]
}

function compareLimits(written: Schema, read: Schema): readonly string[] {
  return [
    ...UPPER_LIMITS.filter((name) => Number(written[name] ?? Infinity) > Number(read[name] ?? Infinity)),
    ...LOWER_LIMITS.filter((name) => Number(written[name] ?? -Infinity) < Number(read[name] ?? -Infinity)),
    ...EXACT_RULES.filter((name) => name in read && written[name] !== read[name]),
  ]
}

function compareItems(written: Schema, read: Schema, comparison: Comparison, path: string): readonly string[] {
  if (read.items === undefined) return []
  const [writtenItems, readItems] = [[written.items ?? {}].flat(), [read.items].flat()]
  if (writtenItems.length !== readItems.length) return [`${path} has another length`]
  return readItems.flatMap((item, index) => findBreaks(writtenItems[index] ?? {}, item, comparison, `${path}[]`))
}

function compareFields(written: Schema, read: Schema, comparison: Comparison, path: string): readonly string[] {
  const missing = (read.required ?? []).filter(
    (name) => !written.required?.includes(name) && read.properties?.[name]?.default === undefined,
  )
  const isClosed = comparison.needsEveryField || read.additionalProperties === false
  const others = Object.entries(written.properties ?? {}).flatMap(([name, field]) => {
    const known = read.properties?.[name]
    if (known !== undefined) return findBreaks(field, known, comparison, `${path}.${name}`)
    return isClosed ? [`${path}.${name} is unknown`] : []
  })
  return [...missing.map((name) => `${path}.${name} is required`), ...others]
}

function compareRecords(written: Schema, read: Schema, comparison: Comparison, path: string): readonly string[] {
  const keys =
    read.propertyNames && findBreaks(written.propertyNames ?? {}, read.propertyNames, comparison, `${path}{key}`)
  const values = Object.entries(written.patternProperties ?? {}).flatMap(([pattern, value]) => {
    const known = read.patternProperties?.[pattern] ?? read.patternProperties?.[ANY_KEY]
    return known === undefined ? [`${path} has other keys`] : findBreaks(value, known, comparison, `${path}{}`)
  })
  return [...(keys ?? []), ...values]
}
