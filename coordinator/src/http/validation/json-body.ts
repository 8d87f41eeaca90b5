import type { FastifyInstance } from 'fastify'
import { ApiError } from '../errors/api-error.ts'

/** Maximum JSON nesting: deeper than any schema, and shallow enough for recursive code. */
const MAX_DEPTH = 64

/** An escaped NUL: an odd number of backslashes before `u0000`. */
const ESCAPED_NUL = /(?<!\\)(?:\\\\)*\\u0000/

/**
 * Installs a strict JSON parser. It rejects `__proto__`, `constructor.prototype`, excessive nesting, and NUL, which not
 * every database can store.
 */
export function addJsonParser(
  app: Pick<FastifyInstance, 'addContentTypeParser' | 'removeContentTypeParser' | 'getDefaultJsonParser'>,
): void {
  app.removeContentTypeParser('text/plain')
  const parse = app.getDefaultJsonParser('error', 'error')
  app.addContentTypeParser<string>('application/json', { parseAs: 'string' }, (request, text, done) => {
    if (ESCAPED_NUL.test(text)) done(new ApiError('malformed-json'))
    else void parse(request, text, (error, body) => done(error ?? tooDeep(body), body))
  })
}

/** Checks the depth level by level, so that deep input cannot overflow the stack. */
function tooDeep(body: unknown): ApiError | null {
  let level: unknown[] = [body]
  for (let depth = 0; level.length > 0; depth += 1) {
    if (depth > MAX_DEPTH)
      return new ApiError('malformed-json', `The JSON is nested more than ${MAX_DEPTH} levels deep.`)
    level = level.flatMap((value) => (typeof value === 'object' && value !== null ? Object.values(value) : []))
  }
  return null
}
