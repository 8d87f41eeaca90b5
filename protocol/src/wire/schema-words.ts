import type { TSchema } from 'typebox'

/** The used part of a schema's error. */
export interface SchemaBreach {
  readonly keyword: string
  /** Pointer to the part of the schema that is broken. */
  readonly schemaPath: string
  readonly message: string
}

/**
 * Words for an error that follow the name of the value: "must be: lower-case letters". For a pattern they are the
 * description of its schema.
 */
export function breachWords(schema: TSchema, { keyword, schemaPath, message }: SchemaBreach): string {
  const path = schemaPath.split('/').slice(1)
  if (keyword === 'const') return wordsOfChoice(path.reduce(partOf, schema), path, schema) ?? message
  if (keyword !== 'pattern') return message
  const description = partOf(path.reduce(partOf, schema), 'description')
  return typeof description === 'string' ? `must be: ${description}` : 'has characters that are not allowed'
}

/** The words that a value may be; undefined when there are not only words. */
function wordsOfChoice(broken: unknown, path: readonly string[], schema: unknown): string | undefined {
  const all = path.at(-2) === 'anyOf' ? path.slice(0, -1).reduce(partOf, schema) : [broken]
  const words = Array.isArray(all) ? all.map((one) => partOf(one, 'const')) : []
  return words.length > 0 && words.every((word) => typeof word === 'string')
    ? `must be ${words.join(' or ')}`
    : undefined
}

function partOf(schema: unknown, name: string): unknown {
  return typeof schema === 'object' && schema !== null
    ? Object.getOwnPropertyDescriptor(schema, name)?.value
    : undefined
}
