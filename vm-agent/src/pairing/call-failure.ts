import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import type { NetworkCard, NetworkFacts } from '../machine/network-facts.ts'
import type { ConnectionProblem, ProblemCause } from './connection-problem.ts'
import type { CallFailure } from './pairing-events.ts'

/** TLS errors that a wrong clock can cause, as well as an expired certificate. */
const CLOCK_CODES = new Set(['CERT_NOT_YET_VALID', 'CERT_HAS_EXPIRED'])
const NO_ROUTE_CODES = new Set(['EHOSTUNREACH', 'ENETUNREACH', 'ENETDOWN', 'EHOSTDOWN'])
/** Error codes that end a pairing or a claim. A status alone is not enough: proxies and other versions use them too. */
const GONE_CODES: ReadonlySet<string> = new Set([
  'not-signed-in',
  'not-found',
  'claim-ended',
  'too-many',
  'mailbox-full',
])
const MAX_CAUSES = 10

const CAUSE_BY_KIND: Readonly<Record<NonNullable<ApiError['kind']>, ProblemCause>> = {
  dns: 'dns',
  refused: 'refused',
  tls: 'tls',
  timeout: 'timeout',
  network: 'unknown',
}

/**
 * Classifies a failed call to the coordinator.
 * @throws the error itself if it is not an API error, which indicates a bug
 */
export function callFailureOf(error: unknown, random: Random): CallFailure {
  if (!(error instanceof ApiError)) throw error
  if (isGone(error)) return { kind: 'gone' }
  return { kind: 'problem', problem: problemOf(error), spread: random.fraction() }
}

/** Whether the coordinator responded that the pairing, claim or machine no longer exists. */
export function isGone(error: ApiError): boolean {
  return GONE_CODES.has(error.code)
}

/** Causes that may really mean that the machine has no network address. */
const WITHOUT_NETWORK: ReadonlySet<ProblemCause> = new Set(['dns', 'unreachable', 'timeout', 'unknown'])

/** Reports a network failure as `no-network` if the machine has no address, since that is the root cause. */
export function failureOn({ addresses, cards }: Network, failure: CallFailure): CallFailure {
  if (failure.kind !== 'problem' || addresses.length > 0 || !WITHOUT_NETWORK.has(failure.problem.cause)) return failure
  const problem: ConnectionProblem = { ...failure.problem, cause: 'no-network', detail: formatNoAddress(cards) }
  return { ...failure, problem }
}

type Network = Pick<NetworkFacts, 'addresses' | 'cards'>

/** Formats the no-address message, with the state of each network card. */
export function formatNoAddress(cards: readonly NetworkCard[]): string {
  if (cards.length === 0) return 'This machine has no network address yet: it has no network card.'
  return `This machine has no network address yet: ${cards.map(formatCard).join('; ')}.`
}

function formatCard({ name, mac, isConnected }: NetworkCard): string {
  const state = isConnected === undefined ? 'is down' : isConnected ? 'is waiting for an address' : 'is not connected'
  return `${name}${mac === undefined ? '' : ` (${mac})`} ${state}`
}

/** Converts an API error into a problem to show on the console. */
export function problemOf(error: ApiError): ConnectionProblem {
  const cause = causeOf(error)
  return {
    cause,
    detail: detailOf(error, cause),
    ...(error.retryAfterMs === undefined ? {} : { retryAfterMs: error.retryAfterMs }),
  }
}

function causeOf(error: ApiError): ProblemCause {
  const codes = causeCodes(error)
  if (error.kind !== undefined) {
    if (codes.some((code) => CLOCK_CODES.has(code))) return 'clock'
    if (codes.some((code) => NO_ROUTE_CODES.has(code))) return 'unreachable'
    return CAUSE_BY_KIND[error.kind]
  }
  // 407 or 511 (RFC 6585) means that a proxy or captive portal intercepted the request.
  if (error.status === 407 || error.status === 511) return 'proxy'
  if (error.status === 429) return 'busy'
  if (error.status >= 500) return 'server'
  if (error.code === 'bad-response' || error.code === 'redirected' || error.code === 'too-large') return 'not-muster'
  return 'refuses'
}

function detailOf(error: ApiError, cause: ProblemCause): string {
  const code = causeCodes(error)[0]
  const seen = code === undefined || error.kind === undefined ? '' : ` [${code}]`
  switch (cause) {
    case 'no-network':
      return formatNoAddress([])
    case 'dns':
      return code === 'EAI_AGAIN'
        ? `No DNS server responded, so the coordinator cannot be found.${seen}`
        : `The coordinator's host name was not found.${seen}`
    case 'refused':
      return `The coordinator's address refused the connection.${seen}`
    case 'unreachable':
      return `There is no route to the coordinator.${seen}`
    case 'timeout':
      return `The request to the coordinator timed out.${seen}`
    case 'tls':
      return `The coordinator's certificate is not trusted.${seen}`
    case 'clock':
      return `The coordinator's certificate is not valid according to this machine's clock.${seen}`
    case 'proxy':
      return error.status === 511
        ? 'The network requires this machine to log in first (511).'
        : 'A proxy between this machine and the coordinator requires a password (407).'
    case 'server':
      return `The coordinator returned a server error (${error.status}).`
    case 'busy':
      return 'The coordinator is rate-limiting requests.'
    case 'not-muster':
      return `The server at this address is not a Muster coordinator (${error.status}).`
    case 'refuses':
      if (error.code === 'unknown-route')
        return 'The coordinator does not support this request. Update the agent or the coordinator, whichever is older.'
      return `The coordinator rejected the request (${error.status} ${error.code}).`
    case 'unknown':
      return `The coordinator cannot be reached.${seen}`
  }
}

/** Codes of system and TLS errors in the chain of causes. */
function causeCodes(error: Error): readonly string[] {
  const codes: string[] = []
  let current: unknown = error.cause
  for (let depth = 0; depth < MAX_CAUSES && current instanceof Error; depth++) {
    if ('code' in current && typeof current.code === 'string') codes.push(current.code)
    current = current instanceof AggregateError ? current.errors[0] : current.cause
  }
  return codes
}
