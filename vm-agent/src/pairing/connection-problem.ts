/**
 * Why a request to the coordinator failed.
 * - `no-network`: this machine has no address yet
 * - `dns`: the host name does not resolve
 * - `refused`: the connection was refused
 * - `unreachable`: there is no route
 * - `timeout`: the request timed out
 * - `tls`: the certificate is not trusted
 * - `clock`: the certificate is not valid according to the local clock
 * - `proxy`: a proxy or captive portal intercepted the request
 * - `server`: server error (5xx)
 * - `busy`: rate-limited (429)
 * - `refuses`: the request was rejected (other 4xx)
 * - `not-muster`: the server is not a coordinator
 * - `unknown`: anything else
 */
export type ProblemCause =
  | 'no-network'
  | 'dns'
  | 'refused'
  | 'unreachable'
  | 'timeout'
  | 'tls'
  | 'clock'
  | 'proxy'
  | 'server'
  | 'busy'
  | 'refuses'
  | 'not-muster'
  | 'unknown'

/** A failed call to the coordinator, described for the console. */
export interface ConnectionProblem {
  readonly cause: ProblemCause
  /** One sentence that describes the failure. Contains no secrets. */
  readonly detail: string
  /** Retry delay requested by the coordinator. */
  readonly retryAfterMs?: number
}

/** The hint to show on the console for each cause. */
export const PROBLEM_HINTS: Readonly<Record<ProblemCause, string>> = {
  'no-network': 'Check the network cable or virtual network, and that it has a DHCP server.',
  dns: "Check the coordinator's host name, and the DNS servers in /etc/resolv.conf.",
  refused: 'Check the address and port, and that the coordinator is running.',
  unreachable: 'Check the network cable or virtual network, and the default route.',
  timeout: 'Check the network and any firewalls between this machine and the coordinator.',
  tls: "Install the CA certificate, or correct the coordinator's address.",
  clock: "Set this machine's clock, or enable NTP: the certificate is not valid at the time that the clock shows.",
  proxy: 'Check the proxy settings, and that the network does not require a login page.',
  server: "The problem is on the coordinator's side; contact its operator.",
  busy: 'No action is needed: the coordinator is busy, and this machine will retry.',
  refuses: 'Check that the agent and coordinator versions are compatible.',
  'not-muster': 'Check the address, and whether the network shows a login page.',
  unknown: "See the agent's log for details.",
}
