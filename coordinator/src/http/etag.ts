import type { FastifyRequest } from 'fastify'
import { ApiError } from './errors/api-error.ts'

/** Returns the strong ETag of a resource at one revision. */
export function etagOf(id: string, revision: number): string {
  return `"${id}.${revision}"`
}

/**
 * Requires an If-Match header with the current ETag.
 *
 * @throws {ApiError} precondition-required without If-Match; precondition-failed, with the current ETag, if stale
 */
export function requireMatch(request: FastifyRequest, current: string): void {
  const header = request.headers['if-match']
  if (header === undefined) throw new ApiError('precondition-required')
  checkMatch(header, current)
}

/** Like `requireMatch`, but If-Match is optional. @throws {ApiError} precondition-failed */
export function allowMatch(request: FastifyRequest, current: string): void {
  const header = request.headers['if-match']
  if (header !== undefined) checkMatch(header, current)
}

function checkMatch(header: string, current: string): void {
  const tags = header.split(',').map((tag) => tag.trim())
  if (tags.includes('*') || tags.includes(current)) return
  throw new ApiError('precondition-failed', undefined, { headers: { etag: current } })
}
