import { messageOf } from '@muster/protocol/errors/message-of.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { JWTVerifyGetKey } from 'jose'
import type { Configuration } from 'openid-client'
import { ApiError } from '../http/errors/api-error.ts'
import { readSecret } from '../read-secret.ts'
import type { BrowserProof } from './browser-proof.ts'
import { isLoopback, type ProviderConfig } from './config.ts'
import { keysOfProvider, readLogoutToken } from './logout-token.ts'
import { describePerson, type Person } from './person.ts'
import { providerFetch } from './provider-fetch.ts'

/** Timeout for one request to the provider. */
const TIMEOUT_SECONDS = 10
/** How long discovery results are cached. It is short so that users are not redirected to a provider that is down. */
const REFRESH_MS = 60_000
/** Maximum age of a provider sign-in that counts as reauthentication. */
const FRESH_SECONDS = 600

/** An OpenID Connect client for one provider, using the authorization code flow with PKCE. */
export interface ProviderClient {
  readonly config: ProviderConfig
  /**
   * Returns the provider's sign-in URL, which redirects back to `returnUrl`.
   *
   * @throws {ApiError} provider-unavailable
   */
  signInUrl(returnUrl: string, proof: BrowserProof): Promise<string>
  /**
   * Redeems the authorization code for the user's claims.
   *
   * @param reply - the redirect URL, with its query
   * @throws {ApiError} provider-denied, foreign-reply, used-reply, confirmation-needed, provider-unavailable
   */
  identify(reply: URL, proof: BrowserProof): Promise<Person>
  /**
   * Verifies a logout token and returns the user who signed out.
   *
   * @throws {ApiError} foreign-logout, provider-unavailable
   */
  signedOut(logoutToken: string): Promise<Pick<Person, 'issuer' | 'subject'>>
}

type Library = typeof import('openid-client')

/** Creates the client. The library is loaded and discovery runs on first use. */
export function createProviderClient(
  config: ProviderConfig,
  deps: { readonly clock: Clock; readonly log: Log },
): ProviderClient {
  let keys: { readonly address: string; readonly of: JWTVerifyGetKey } | undefined
  let known: { readonly configuration: Configuration; readonly until: number } | undefined

  async function connect(library: Library): Promise<Configuration> {
    if (known === undefined || deps.clock.now() >= known.until) {
      known = { configuration: await discover(library, config), until: deps.clock.now() + REFRESH_MS }
    }
    return known.configuration
  }

  async function speak<T>(
    proof: Pick<BrowserProof, 'purpose'>,
    talk: (library: Library, connection: Configuration) => Promise<T>,
  ): Promise<T> {
    const library = await import('openid-client')
    try {
      return await talk(library, await connect(library))
    } catch (error) {
      const refusal = explain(library, error, config, proof)
      if (refusal.code === 'provider-unavailable') {
        known = undefined
        // Do not log the error itself: it can contain the unused authorization code.
        deps.log.warn({ provider: config.name, reason: reasonOf(error) }, 'identity provider unavailable')
      }
      throw refusal
    }
  }

  return {
    config,
    signInUrl: (returnUrl, proof) =>
      speak(proof, async (library, connection) => {
        const { href } = library.buildAuthorizationUrl(connection, {
          redirect_uri: returnUrl,
          scope: config.scopes,
          state: proof.state,
          nonce: proof.nonce,
          code_challenge: await library.calculatePKCECodeChallenge(proof.verifier),
          code_challenge_method: 'S256',
          ...(proof.purpose === 'confirm' ? { prompt: 'login', max_age: String(FRESH_SECONDS) } : {}),
        })
        return href
      }),
    identify: (reply, proof) =>
      speak(proof, async (library, connection) => {
        const tokens = await library.authorizationCodeGrant(connection, reply, {
          expectedState: proof.state,
          expectedNonce: proof.nonce,
          pkceCodeVerifier: proof.verifier,
          ...(proof.purpose === 'confirm' ? { maxAge: FRESH_SECONDS } : {}),
        })
        const claims = tokens.claims()
        if (claims === undefined) throw new ApiError('provider-unavailable')
        const hasMore = connection.serverMetadata().userinfo_endpoint !== undefined
        const userinfo = hasMore ? await library.fetchUserInfo(connection, tokens.access_token, claims.sub) : {}
        return describePerson(config, claims, userinfo)
      }),
    signedOut: (logoutToken) =>
      speak({ purpose: 'sign-in' }, async (_library, connection) => {
        const { issuer, jwks_uri: address } = connection.serverMetadata()
        if (address === undefined) throw new ApiError('provider-unavailable')
        keys = keys?.address === address ? keys : { address, of: keysOfProvider(address) }
        const terms = { issuer, clientId: config.clientId, keys: keys.of, now: deps.clock.now() }
        const subject = await readLogoutToken(logoutToken, terms)
        return { issuer, subject }
      }),
  }
}

/** Runs OpenID Connect discovery. @throws if the provider or the secret file cannot be used */
export async function discover(library: Library, config: ProviderConfig): Promise<Configuration> {
  const secret = await readSecret(config.clientSecretFile)
  const authentication =
    config.clientAuthentication === 'basic' ? library.ClientSecretBasic(secret) : library.ClientSecretPost(secret)
  return library.discovery(new URL(config.issuer), config.clientId, secret, authentication, {
    timeout: TIMEOUT_SECONDS,
    [library.customFetch]: providerFetch,
    execute: isLoopback(config.issuer) ? [library.allowInsecureRequests] : [],
  })
}

/** Converts a library error to a user-facing API error. */
function explain(
  library: Library,
  error: unknown,
  { title }: ProviderConfig,
  { purpose }: Pick<BrowserProof, 'purpose'>,
): ApiError {
  if (error instanceof ApiError) return error
  if (error instanceof library.AuthorizationResponseError) {
    return new ApiError('provider-denied', `${title} responded: ${error.error_description ?? error.error}.`)
  }
  if (error instanceof library.ResponseBodyError && error.error === 'invalid_grant') return new ApiError('used-reply')
  const code = codeOf(error)
  if (code === 'OAUTH_INVALID_RESPONSE' || code === 'OAUTH_JWT_CLAIM_COMPARISON_FAILED') {
    return new ApiError('foreign-reply')
  }
  if (code === 'OAUTH_JWT_TIMESTAMP_CHECK_FAILED' && purpose === 'confirm') return new ApiError('confirmation-needed')
  return new ApiError('provider-unavailable', `${title} is unreachable or returned an invalid response.`)
}

function codeOf(error: unknown): unknown {
  return error instanceof Error && 'code' in error ? error.code : undefined
}

/** Formats an error's message and code, including the cause that `fetch` wraps. */
export function reasonOf(error: unknown): string {
  const cause = error instanceof TypeError && error.cause instanceof Error ? `: ${messageOf(error.cause)}` : ''
  const reason =
    error instanceof Error && 'error' in error && typeof error.error === 'string' ? ` (${error.error})` : ''
  return `${messageOf(error)}${reason}${cause}`
}
