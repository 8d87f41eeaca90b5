import { EXAMPLES } from './examples.ts'
import { createNamedSchemas, type Schema } from './named-schemas.ts'
import { WIRE_EXPORTS } from './wire-exports.ts'

/** The status with which an operation refuses a request without If-Match. */
const PRECONDITION_REQUIRED = '428'

interface Body {
  readonly content?: Record<string, { schema: Schema }>
}

interface Operation {
  readonly operationId?: string
  security?: unknown[]
  readonly parameters?: { readonly name: string; required?: boolean; readonly schema: Schema }[]
  readonly requestBody?: Body
  readonly responses: Record<string, Body>
}

/** The parts of an OpenAPI document that are refined. */
export interface ApiDocument {
  readonly paths: Record<string, Record<string, Operation>>
  readonly components: { readonly schemas: Record<string, Schema> }
}

/** Prepares the generated document for client generators, in place: named schemas, examples and explicit security. */
export function refineDocument({ paths, components }: ApiDocument): void {
  const named = createNamedSchemas(WIRE_EXPORTS, EXAMPLES)
  const nameBody = (body: Body | undefined, fallbackName: string) => {
    for (const media of Object.values(body?.content ?? {})) media.schema = named.refer(media.schema, fallbackName)
  }
  for (const operation of Object.values(paths).flatMap((methods) => Object.values(methods))) {
    const { operationId = '', parameters = [], requestBody, responses } = operation
    const title = operationId.charAt(0).toUpperCase() + operationId.slice(1)
    operation.security ??= []
    for (const parameter of parameters) {
      if (parameter.schema.default !== undefined) parameter.required = false
      // The routes' schemas leave these headers optional, so that a missing one gets an error code of its own.
      if (parameter.name === 'idempotency-key') parameter.required = true
      if (parameter.name === 'if-match') parameter.required = PRECONDITION_REQUIRED in responses
    }
    nameBody(requestBody, `${title}Request`)
    for (const [index, [status, response]] of Object.entries(responses).entries()) {
      nameBody(response, `${title}Response${index === 0 ? '' : status}`)
    }
  }
  Object.assign(components.schemas, named.components)
}
