import { formatSchemaError } from '@muster/protocol/wire/schema-words.ts'
import type { FastifySchemaCompiler, FastifySchemaValidationError } from 'fastify'
import type { TSchema } from 'typebox'
import { Compile, type Validator } from 'typebox/compile'
import { Value } from 'typebox/value'

/**
 * Checks requests against their schemas: defaults are filled in; texts of the query, path and headers become numbers
 * and flags where the schema has such; a body is taken as it is. All problems are reported at once.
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

/** By the text of their schema: routes make some anew for each server of a process. */
const compiled = new Map<string, Validator>()

/** Compiled when it is first used: there are hundreds, and a server needs few of them. */
function validatorOf(schema: TSchema, text: string): Validator {
  const known = compiled.get(text) ?? Compile(schema)
  compiled.set(text, known)
  return known
}

/** The fields of a query, path or header set in the types of their schema; what does not fit stays as it is. */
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
