import type { IncomingHttpHeaders } from 'node:http'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { isTransientConnectionError, isTransientStatus } from '@muster/protocol/errors/transient.ts'
import { formatDuration } from '@muster/protocol/format/duration.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { createTransport } from '@muster/runtime/http/transport.ts'
import { type Host, VmError } from '../hypervisor.ts'

/** A connection that is silent for this long is closed. */
export const STALL_TIMEOUT_MS = 30_000
const MAX_REDIRECTS = 10
const REDIRECTS = [301, 302, 303, 307, 308]
const NETWORK_HINT =
  'Check your network connection, and try again: the download resumes. Behind a proxy, set HTTPS_PROXY.'
const SERVER_HINT = 'Try again later. For a stock image, you can also set MUSTER_IMAGE_MIRROR to another server.'

/** A response with status 200, or also 206 or 416 for a range. Disposing of it closes the connection. */
export interface FileResponse extends Disposable {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  /** Throws as `httpGet` does. */
  readonly body: AsyncIterable<Buffer>
}

/**
 * Requests a file from byte `offset` on, through the user's proxy, and follows redirects.
 *
 * @throws {VmError} download-failed; the signal's reason
 */
export async function httpGet(host: Host, url: string, offset: number, signal: AbortSignal): Promise<FileResponse> {
  let target = new URL(url)
  for (let redirects = 0; redirects <= MAX_REDIRECTS; redirects++) {
    const response = await send(host, target, offset, signal)
    const { status, headers } = response
    if (status === 200 || (offset > 0 && (status === 206 || status === 416))) return response
    response[Symbol.dispose]()
    if (!REDIRECTS.includes(status) || headers.location === undefined)
      throw downloadFailed(target, `HTTP status ${status}`, { isTransient: isTransientStatus(status) })
    const next = URL.parse(headers.location, target.href)
    // Checksums are only as trustworthy as the connection that delivers them.
    if (next === null || !['https:', target.protocol].includes(next.protocol))
      throw downloadFailed(target, 'it redirects to an insecure or invalid URL')
    target = next
  }
  throw downloadFailed(url, 'too many redirects')
}

/** Creates the error for a URL, without the URL's password and query. */
export function downloadFailed(url: string | URL, reason: string, { isTransient = false, hint = SERVER_HINT } = {}) {
  const { origin, pathname } = new URL(url)
  const message = `Cannot download ${origin}${pathname}: ${reason}`
  return new VmError('download-failed', message, { hint, details: { isTransient } })
}

async function send(host: Host, url: URL, offset: number, signal: AbortSignal): Promise<FileResponse> {
  signal.throwIfAborted()
  const closed = new AbortController()

  /** Limits one wait for the server. */
  async function receive<T>(wait: () => Promise<T>): Promise<T> {
    const received = new AbortController()
    const stalled = host.clock.sleep(STALL_TIMEOUT_MS, AbortSignal.any([signal, received.signal])).then(() => {
      throw new Error(`no data for ${formatDuration(STALL_TIMEOUT_MS)}`)
    })
    try {
      return await Promise.race([stalled, wait()])
    } catch (error) {
      closed.abort()
      signal.throwIfAborted()
      throw connectionFailed(url, error)
    } finally {
      received.abort('received')
    }
  }

  const headers = {
    'user-agent': 'muster',
    'accept-encoding': 'identity',
    ...(offset > 0 && { range: `bytes=${offset}-` }),
  }
  const response = await receive(() =>
    createTransport({ proxies: host.variables })(url, { headers, signal: closed.signal }),
  )
  const chunks: AsyncIterator<Buffer> = response[Symbol.asyncIterator]()
  return {
    status: response.statusCode ?? 0,
    headers: response.headers,
    body: { [Symbol.asyncIterator]: () => ({ next: () => receive(() => chunks.next()) }) },
    [Symbol.dispose]: () => void response.destroy(),
  }
}

function connectionFailed(url: URL, error: unknown): VmError {
  if (error instanceof CodedError && error.code === 'invalid-proxy')
    return downloadFailed(url, error.message, { hint: error.hint ?? NETWORK_HINT })
  const code = systemCode(error) ?? ''
  // Node quotes the proxy's URL with its password, and has no message if several addresses failed.
  const message = messageOf(error).replace(/\/\/\S*@/g, '//') || code
  if (!isTransientConnectionError(code)) {
    const hint =
      "Check this computer's clock. If your network inspects TLS, set NODE_EXTRA_CA_CERTS to its certificate."
    return downloadFailed(url, message, { hint })
  }
  const reason = code === 'ECONNRESET' ? 'the connection was lost' : message
  return downloadFailed(url, reason, { isTransient: true, hint: NETWORK_HINT })
}
