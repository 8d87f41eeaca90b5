import { requestStatus } from '@muster/runtime/http/transport.ts'
import { formatConnectionError } from './connect-tcp.ts'

/**
 * Sends a GET request without a proxy, and follows no redirect. It trusts any certificate, as the probes of Kubernetes
 * do: only the status is read. Never rejects.
 * @returns why it failed, such as `status 503`; undefined for a status below 400
 */
export function probeHttp(url: URL, signal: AbortSignal): Promise<string | undefined> {
  return requestStatus(url, { signal }, { proxies: {}, tls: { rejectUnauthorized: false } }).then(
    (status) => (status < 400 ? undefined : `status ${status}`),
    formatConnectionError,
  )
}
