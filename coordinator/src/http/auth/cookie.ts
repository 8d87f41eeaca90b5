import type { CookieSerializeOptions } from '@fastify/cookie'
import type { FastifyReply, FastifyRequest } from 'fastify'

/** Maximum lifetime of a session and its cookie. */
export const SESSION_MAX_MS = 7 * 24 * 60 * 60 * 1000

/** The session cookie's name and attributes, which depend on the public origin. */
export interface CookieStyle {
  readonly name: string
  readonly options: CookieSerializeOptions
}

const SECURE_ORIGIN = /^(https:|http:\/\/(localhost|127\.[\d.]+|\[::1\])(:\d+)?$)/

/**
 * Returns the strictest cookie that browsers accept at this origin: `__Host-` with Secure on HTTPS and loopback, or a
 * plain cookie on other HTTP origins, where a secure one would be dropped. Safari also drops it on loopback, so an
 * ssh tunnel to the HTTP port gets the plain one.
 */
function cookieStyle(request: FastifyRequest): CookieStyle {
  const secure = request.hasOwnTls ? request.protocol === 'https' : SECURE_ORIGIN.test(request.publicOrigin())
  return {
    name: secure ? '__Host-muster' : 'muster',
    options: { path: '/', httpOnly: true, sameSite: 'strict', secure },
  }
}

/** How long a browser is recognized after its last sign-in. */
const BROWSER_MAX_MS = 180 * 24 * 60 * 60 * 1000

/** Reads the token that identifies a returning browser. It grants no rights and survives sign-out. */
export function readBrowserCookie(request: FastifyRequest): string | undefined {
  return request.cookies[browserCookieName(request)]
}

/** Sets the cookie that identifies a returning browser. */
export function setBrowserCookie(request: FastifyRequest, reply: FastifyReply, token: string): void {
  const { options } = cookieStyle(request)
  reply.setCookie(browserCookieName(request), token, { ...options, maxAge: BROWSER_MAX_MS / 1000 })
}

function browserCookieName(request: FastifyRequest): string {
  return `${cookieStyle(request).name}-browser`
}

/** The session token that the browser sent. */
export function readSessionCookie(request: FastifyRequest): string | undefined {
  return request.cookies[cookieStyle(request).name]
}

/** Sets the session cookie. */
export function setSessionCookie(request: FastifyRequest, reply: FastifyReply, token: string): void {
  const { name, options } = cookieStyle(request)
  reply.setCookie(name, token, { ...options, maxAge: SESSION_MAX_MS / 1000 })
}

/** Clears the session cookie. */
export function clearSessionCookie(request: FastifyRequest, reply: FastifyReply): void {
  const { name, options } = cookieStyle(request)
  reply.clearCookie(name, options)
}
