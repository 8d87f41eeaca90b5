import { messageOf } from '@muster/protocol/errors/message-of.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { JWTVerifyGetKey } from 'jose'
import type { Configuration } from 'openid-client'
import { ApiError } from '../http/api-error.ts'
import type { BrowserProof } from './browser-proof.ts'
import { isLoopback, type ProviderConfig } from './config.ts'
import { keysOfProvider, readLogoutToken } from './logout-token.ts'
import { describePerson, type Person } from './person.ts'
import { readSecret } from './secret.ts'

/** How long the provider may take for one answer. */
const TIMEOUT_SECONDS = 10
/** The provider is asked for its addresses again after this time: so nobody is sent to one that is down. */
const REFRESH_MS = 60_000
/** A sign-in at the provider that confirms something here is not older than this. */
const FRESH_SECONDS = 600

/** Speaks OpenID Connect with one provider: the authorization code flow with PKCE. */
export interface ProviderClient {
  readonly config: ProviderConfig
  /**
   * Address at which a person signs in, from where she comes back to `returnUrl`.
   *
   * @throws {ApiError} provider-unavailable
   */
  signInUrl(returnUrl: string, proof: BrowserProof): Promise<string>
  /**
   * Exchanges a reply for what the provider knows of the person.
   *
   * @param reply - the address to which the browser was sent back, with its query
   * @throws {ApiError} provider-denied, foreign-reply, used-reply, confirmation-needed, provider-unavailable
   */
  identify(reply: URL, proof: BrowserProof): Promise<Person>
  /**
   * Who has signed out there, by a token that the provider has sent.
   *
   * @throws {ApiError} foreign-logout, provider-unavailable
   */
  signedOut(logoutToken: string): Promise<Pick<Person, 'issuer' | 'subject'>>
}

type Library = typeof import('openid-client')

/** Creates the client; the library is loaded, and the provider asked, when somebody signs in. */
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
        // The error itself may hold the reply, which is a secret until it is used.
        deps.log.warn({ provider: config.name, reason: reasonOf(error) }, 'an identity provider cannot be used')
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

/** Asks a provider for its addresses. @throws whatever is wrong with it, or with the file of the secret */
export async function discover(library: Library, config: ProviderConfig): Promise<Configuration> {
  const secret = await readSecret(config.clientSecretFile)
  const authentication =
    config.clientAuthentication === 'basic' ? library.ClientSecretBasic(secret) : library.ClientSecretPost(secret)
  return library.discovery(new URL(config.issuer), config.clientId, secret, authentication, {
    timeout: TIMEOUT_SECONDS,
    execute: isLoopback(config.issuer) ? [library.allowInsecureRequests] : [],
  })
}

/** What went wrong, for people. */
function explain(
  library: Library,
  error: unknown,
  { title }: ProviderConfig,
  { purpose }: Pick<BrowserProof, 'purpose'>,
): ApiError {
  if (error instanceof ApiError) return error
  if (error instanceof library.AuthorizationResponseError) {
    return new ApiError('provider-denied', `${title} has answered: ${error.error_description ?? error.error}.`)
  }
  if (error instanceof library.ResponseBodyError && error.error === 'invalid_grant') return new ApiError('used-reply')
  const code = codeOf(error)
  if (code === 'OAUTH_INVALID_RESPONSE' || code === 'OAUTH_JWT_CLAIM_COMPARISON_FAILED') {
    return new ApiError('foreign-reply')
  }
  if (code === 'OAUTH_JWT_TIMESTAMP_CHECK_FAILED' && purpose === 'confirm') return new ApiError('confirmation-needed')
  return new ApiError('provider-unavailable', `${title} does not answer as it should.`)
}

function codeOf(error: unknown): unknown {
  return error instanceof Error && 'code' in error ? error.code : undefined
}

/** Message and code, with those of the cause that `fetch` hides. */
export function reasonOf(error: unknown): string {
  const cause = error instanceof TypeError && error.cause instanceof Error ? `: ${messageOf(error.cause)}` : ''
  const reason =
    error instanceof Error && 'error' in error && typeof error.error === 'string' ? ` (${error.error})` : ''
  return `${messageOf(error)}${reason}${cause}`
}
