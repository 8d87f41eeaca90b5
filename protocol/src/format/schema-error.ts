import type { TSchema } from 'typebox'

/** The fields of a schema validation error that are needed to format it. */
export interface SchemaError {
  readonly keyword: string
  /** JSON pointer to the violated part of the schema. */
  readonly schemaPath: string
  readonly message: string
}

/**
 * Formats a validation error as the text that follows the value's name: "must be: lower-case letters". A pattern error
 * uses the schema's description.
 */
export function formatSchemaError(schema: TSchema, { keyword, schemaPath, message }: SchemaError): string {
  const path = schemaPath.split('/').slice(1)
  if (keyword === 'const') return formatChoices(path.reduce(partOf, schema), path, schema) ?? message
  if (keyword !== 'pattern') return message
  const description = partOf(path.reduce(partOf, schema), 'description')
  return typeof description === 'string' ? `must be: ${description}` : 'contains characters that are not allowed'
}

/** Lists the allowed values; undefined unless all of them are string literals. */
function formatChoices(broken: unknown, path: readonly string[], schema: unknown): string | undefined {
  const all = path.at(-2) === 'anyOf' ? path.slice(0, -1).reduce(partOf, schema) : [broken]
  const choices = Array.isArray(all) ? all.map((one) => partOf(one, 'const')) : []
  return choices.length > 0 && choices.every((choice) => typeof choice === 'string')
    ? `must be ${choices.join(' or ')}`
    : undefined
}

function partOf(schema: unknown, name: string): unknown {
  return typeof schema === 'object' && schema !== null
    ? Object.getOwnPropertyDescriptor(schema, name)?.value
    : undefined
}
