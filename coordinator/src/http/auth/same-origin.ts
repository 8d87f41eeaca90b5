import type { FastifyRequest } from 'fastify'
import { ApiError } from '../errors/api-error.ts'

const SAFE_METHODS = new Set(['GET', 'HEAD', 'OPTIONS'])

/**
 * CSRF protection: rejects a cookie-authenticated write unless the browser marks it as same-origin.
 *
 * @throws {ApiError} cross-site
 */
export function requireSameOrigin(request: FastifyRequest): void {
  if (!SAFE_METHODS.has(request.method) && senderOf(request) !== 'same') throw new ApiError('cross-site')
}

/** Rejects requests that a browser marks as cross-site, but allows non-browser clients. Used for sign-in. */
export function refuseCrossSite(request: FastifyRequest): void {
  if (senderOf(request) === 'other') throw new ApiError('cross-site')
}

function senderOf(request: FastifyRequest): 'same' | 'other' | 'silent' {
  const site = request.headers['sec-fetch-site']
  if (site !== undefined) return site === 'same-origin' ? 'same' : 'other'
  const { origin } = request.headers
  if (origin === undefined) return 'silent'
  if (origin === request.publicOrigin()) return 'same'
  return URL.canParse(origin) && new URL(origin).host === request.headers.host ? 'same' : 'other'
}
