import { MAX_CLOCK_SKEW_MS } from '@muster/mesh/trust/membership.ts'
import { createRemoteJWKSet, customFetch, errors, type JWTVerifyGetKey, jwtVerify } from 'jose'
import { ApiError } from '../http/errors/api-error.ts'
import { providerFetch } from './provider-fetch.ts'

/** The event type in a logout token. @see OpenID Connect Back-Channel Logout 1.0, 2.4 */
const LOGOUT_EVENT = 'http://schemas.openid.net/event/backchannel-logout'
/** Maximum age of a logout token, which limits replay. */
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

/** The expected issuer, audience and keys of a logout token. */
export interface LogoutTerms {
  readonly issuer: string
  readonly clientId: string
  readonly keys: JWTVerifyGetKey
  /** Epoch milliseconds. */
  readonly now: number
}

/** Returns a provider's signing keys, which are fetched on demand and cached for a few minutes. */
export function keysOfProvider(address: string): JWTVerifyGetKey {
  return createRemoteJWKSet(new URL(address), { timeoutDuration: TIMEOUT_MS, [customFetch]: providerFetch })
}

/**
 * Verifies a logout token and returns its subject.
 *
 * @throws {ApiError} foreign-logout - wrong provider or client, too old, or not a logout token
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
    // A token with a nonce is an ID token, which a browser could have obtained.
    if (isLogout && nonce === undefined && typeof sub === 'string') return sub
  } catch (error) {
    // Any other error is the provider's, such as keys that cannot be fetched.
    if (!(error instanceof errors.JOSEError && FAULTS_OF_TOKENS.includes(error.code))) throw error
  }
  throw new ApiError('foreign-logout')
}
