import { API_BASE } from '../wire/common.ts'
import { AcceptedReply, IdentityList, type ProviderPurpose, ProviderRequest } from '../wire/providers.ts'
import type { CallOptions, Requester } from './requester.ts'

/** Signing in with identity providers. */
export interface ProvidersApi {
  /** Address to which the browser has to go. @throws {ApiError} unknown-provider, provider-unavailable, confirmation-needed */
  begin(provider: string, purpose: ProviderPurpose, options?: CallOptions): Promise<string>
  /**
   * Hands in the query with which the provider has sent the browser back.
   *
   * @throws {ApiError} foreign-reply, used-reply, provider-denied, registration-closed, identity-taken, other-identity
   */
  accept(provider: string, query: string, options?: CallOptions): Promise<AcceptedReply>
  /** The ways to sign in to the account. */
  identities(options?: CallOptions): Promise<IdentityList>
  /** @throws {ApiError} last-identity */
  removeIdentity(identityId: string, options?: CallOptions): Promise<void>
}

/** `ProvidersApi` over a requester. */
export function createProvidersApi({ send, run }: Requester): ProvidersApi {
  const pathOf = (provider: string) => `${API_BASE}/providers/${encodeURIComponent(provider)}`
  return {
    async begin(provider, purpose, options) {
      const path = `${pathOf(provider)}/requests`
      return (await send({ ...options, method: 'POST', path, body: { purpose }, answer: ProviderRequest })).value.url
    },
    async accept(provider, query, options) {
      const path = `${pathOf(provider)}/replies`
      return (await send({ ...options, method: 'POST', path, body: { query }, answer: AcceptedReply })).value
    },
    async identities(options) {
      return (await send({ ...options, method: 'GET', path: `${API_BASE}/identities`, answer: IdentityList })).value
    },
    async removeIdentity(identityId, options) {
      await run({ ...options, method: 'DELETE', path: `${API_BASE}/identities/${encodeURIComponent(identityId)}` })
    },
  }
}
