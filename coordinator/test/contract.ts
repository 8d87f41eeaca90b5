import type { TSchema } from 'typebox'
import { Compile, type Validator } from 'typebox/compile'
import type { App } from '../src/parts.ts'

interface Reply {
  readonly statusCode: number
  readonly headers: Readonly<Record<string, unknown>>
  readonly body: string
}

interface Described {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>
  readonly components: { readonly schemas: Readonly<Record<string, unknown>> }
}

interface Operation {
  readonly security?: readonly Readonly<Record<string, unknown>>[]
  readonly responses: Readonly<
    Record<string, { readonly content?: Readonly<Record<string, { readonly schema: unknown }>> }>
  >
}

/**
 * Checks a response against the server's own `/openapi.json`: the status and media type must be documented, and the
 * body must match its schema.
 *
 * @returns the mismatch, or undefined
 */
export function contractBreach(app: App, method: string, path: string, reply: Reply): string | undefined {
  const described = descriptionOf(app)
  const operation = findOperation(described, method, path)
  if (operation === undefined) return undefined
  const response = operation.responses[String(reply.statusCode)]
  if (response === undefined) return `${method} ${path}: status ${reply.statusCode} is not described`
  if (response.content === undefined) {
    return reply.body === '' ? undefined : `${method} ${path} ${reply.statusCode}: a body where none is described`
  }
  const type = String(reply.headers['content-type']).split(';')[0] ?? ''
  const content = response.content[type]
  if (content === undefined) return `${method} ${path} ${reply.statusCode}: ${type} is not described`
  if (!type.endsWith('json')) return undefined
  const validator = validatorOf(content, described)
  const value: unknown = JSON.parse(reply.body)
  if (validator.Check(value)) return undefined
  return `${method} ${path} ${reply.statusCode}: ${JSON.stringify(validator.Errors(value))}`
}

/** An operation in the OpenAPI document. */
export interface DescribedOperation {
  readonly method: string
  /** Path template. */
  readonly path: string
  /** Accepted kinds of credentials; empty if none is required. */
  readonly credentials: readonly string[]
}

/** All operations in the OpenAPI document. */
export function describedOperations(app: App): readonly DescribedOperation[] {
  const { paths } = descriptionOf(app)
  return Object.entries(paths).flatMap(([path, operations]) =>
    Object.entries(operations).map(([method, { security = [] }]) => ({
      method: method.toUpperCase(),
      path,
      credentials: security.flatMap((one) => Object.keys(one)),
    })),
  )
}

let description: Described | undefined
const validators = new WeakMap<object, Validator>()
const patterns = new Map<string, RegExp>()

/** The OpenAPI document as a client gets it. Cached, because it is the same for every server and slow to generate. */
function descriptionOf(app: App): Described {
  description ??= JSON.parse(JSON.stringify(app.swagger())) as Described
  return description
}

function validatorOf(content: { readonly schema: unknown }, described: Described): Validator {
  const known = validators.get(content)
  if (known !== undefined) return known
  const validator = Compile(resolve(content.schema, described) as TSchema)
  validators.set(content, validator)
  return validator
}

function findOperation({ paths }: Described, method: string, path: string): Operation | undefined {
  const plain = path.split('?')[0] ?? ''
  const candidates = Object.entries(paths).filter(([template]) => patternOf(template).test(plain))
  const exact = candidates.find(([template]) => template === plain) ?? candidates[0]
  return exact?.[1][method.toLowerCase()]
}

function patternOf(template: string): RegExp {
  const known = patterns.get(template)
  if (known !== undefined) return known
  const pattern = new RegExp(`^${template.replaceAll('.', '\\.').replaceAll(/\{[^}]+\}/g, '[^/]+')}$`)
  patterns.set(template, pattern)
  return pattern
}

/** Inlines the schema's references to `components`. */
function resolve(schema: unknown, described: Described): unknown {
  if (Array.isArray(schema)) return schema.map((item) => resolve(item, described))
  if (typeof schema !== 'object' || schema === null) return schema
  if ('$ref' in schema && typeof schema.$ref === 'string') {
    const name = schema.$ref.split('/').at(-1) ?? ''
    const found = described.components.schemas[name]
    if (found === undefined) throw new Error(`${schema.$ref} is not in the description`)
    return resolve(found, described)
  }
  return Object.fromEntries(Object.entries(schema).map(([key, value]) => [key, resolve(value, described)]))
}
