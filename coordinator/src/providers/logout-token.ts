import { MAX_CLOCK_SKEW_MS } from '@muster/mesh/trust/membership.ts'
import { createRemoteJWKSet, errors, type JWTVerifyGetKey, jwtVerify } from 'jose'
import { ApiError } from '../http/api-error.ts'

/** Event by which a provider says that a person has signed out there. @see OpenID Connect Back-Channel Logout 1.0, 2.4 */
const LOGOUT_EVENT = 'http://schemas.openid.net/event/backchannel-logout'
/** An older one may have been caught on its way. */
const MAX_AGE_SECONDS = 600
const TIMEOUT_MS = 10_000

const FAULTS_OF_TOKENS: readonly string[] = [
  errors.JWTClaimValidationFailed.code,
  errors.JWTExpired.code,
  errors.JWTInvalid.code,
  errors.JWSInvalid.code,
  errors.JWSSignatureVerificationFailed.code,
  errors.JOSEAlgNotAllowed.code,
  errors.JOSENotSupported.code,
  errors.JWKSNoMatchingKey.code,
]

/** Who may have signed a logout token, and for whom. */
export interface LogoutTerms {
  readonly issuer: string
  readonly clientId: string
  readonly keys: JWTVerifyGetKey
  /** Epoch milliseconds. */
  readonly now: number
}

/** The keys with which a provider signs; they are read when a token comes, and kept for some minutes. */
export function keysOfProvider(address: string): JWTVerifyGetKey {
  return createRemoteJWKSet(new URL(address), { timeoutDuration: TIMEOUT_MS })
}

/**
 * The person who has signed out, by her subject.
 *
 * @throws {ApiError} foreign-logout - of another provider or client, too old, or no logout token at all
 */
export async function readLogoutToken(token: string, { issuer, clientId, keys, now }: LogoutTerms): Promise<string> {
  const terms = {
    issuer,
    audience: clientId,
    maxTokenAge: MAX_AGE_SECONDS,
    clockTolerance: MAX_CLOCK_SKEW_MS / 1000,
    currentDate: new Date(now),
  }
  try {
    const { payload } = await jwtVerify(token, keys, terms)
    const { sub, nonce, events } = payload
    const isLogout = typeof events === 'object' && events !== null && LOGOUT_EVENT in events
    // With a nonce it is an ID token, which a browser may have had.
    if (isLogout && nonce === undefined && typeof sub === 'string') return sub
  } catch (error) {
    // Anything else is a fault of the provider, such as keys that cannot be read.
    if (!(error instanceof errors.JOSEError && FAULTS_OF_TOKENS.includes(error.code))) throw error
  }
  throw new ApiError('foreign-logout')
}
