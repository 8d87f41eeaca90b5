import type { ClientRequest, IncomingMessage, RequestOptions } from 'node:http'
import { Agent, globalAgent, request } from 'node:https'
import { TLSSocket } from 'node:tls'
import { PIN_MISMATCH } from '@muster/protocol/api/pinned-url.ts'
import { certificatePin } from './certificate.ts'

/**
 * Connections that no certificate authority vouches for have their own pool. Sessions are not resumed, because a resumed
 * session presents no certificate.
 */
const agent = new Agent({ ...globalAgent.options, rejectUnauthorized: false, maxCachedSessions: 0 })

/** Starts an HTTPS request that accepts any certificate. Write to it only after `whenPinMatches`. */
export function requestUnverified(
  url: URL,
  options: RequestOptions,
  onResponse: (response: IncomingMessage) => void,
): ClientRequest {
  return request(url, { ...options, agent }, onResponse)
}

/** Calls `send` once the server has presented the pinned key. Otherwise it fails the request, of which nothing is sent. */
export function whenPinMatches(pending: ClientRequest, pin: string, send: () => void): void {
  pending.once('socket', (socket) => {
    const certificate = () => (socket instanceof TLSSocket ? socket.getPeerCertificate()?.raw : undefined)
    const verify = () => {
      const presented = certificate()
      if (presented !== undefined && hasPin(presented, pin)) send()
      else pending.destroy(Object.assign(new Error('the server’s key does not match the pin'), { code: PIN_MISMATCH }))
    }
    if (certificate() === undefined) socket.once('secureConnect', verify)
    else verify()
  })
}

function hasPin(certificate: Uint8Array, pin: string): boolean {
  try {
    return certificatePin(certificate) === pin
  } catch {
    // A key that cannot be decoded is not the pinned one.
    return false
  }
}
