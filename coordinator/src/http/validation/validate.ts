import { formatSchemaError } from '@muster/protocol/format/schema-error.ts'
import type { FastifySchemaCompiler, FastifySchemaValidationError } from 'fastify'
import type { TSchema } from 'typebox'
import { Compile, type Validator } from 'typebox/compile'
import { Value } from 'typebox/value'

/**
 * Validates requests against their schemas and reports all problems at once. Defaults are filled in. Query, path and
 * header strings are coerced to numbers and booleans; bodies are not.
 */
export const compileValidator: FastifySchemaCompiler<TSchema> = ({ schema, httpPart }) => {
  let validator: Validator | undefined
  const text = JSON.stringify(schema)
  const hasDefaults = text.includes('"default":')
  return (input: unknown) => {
    const given = httpPart === 'body' ? input : readTexts(schema, input)
    const value = hasDefaults ? Value.Default(schema, given) : given
    validator ??= validatorOf(schema, text)
    if (validator.Check(value)) return { value }
    const error: FastifySchemaValidationError[] = validator
      .Errors(value)
      .map((found) => ({ ...found, message: formatSchemaError(schema, found) }))
    return { error }
  }
}

/** Compiled validators by schema text, shared by all servers in the process. */
const compiled = new Map<string, Validator>()

/** Compiles lazily: there are hundreds of schemas, and a server uses few of them. */
function validatorOf(schema: TSchema, text: string): Validator {
  const known = compiled.get(text) ?? Compile(schema)
  compiled.set(text, known)
  return known
}

/** Coerces query, path or header fields to their schema types. Values that do not match are left unchanged. */
function readTexts(schema: TSchema, input: unknown): unknown {
  const { properties } = schema as { readonly properties?: Readonly<Record<string, { readonly type?: unknown }>> }
  if (properties === undefined || typeof input !== 'object' || input === null) return input
  return Object.fromEntries(Object.entries(input).map(([name, text]) => [name, readText(properties[name]?.type, text)]))
}

function readText(type: unknown, text: unknown): unknown {
  if (typeof text !== 'string') return text
  if ((type === 'integer' || type === 'number') && /^-?\d{1,16}(\.\d{1,16})?$/.test(text)) return Number(text)
  if (type === 'boolean' && (text === 'true' || text === 'false')) return text === 'true'
  return text
}
