import { AcceptedReply, IdentityList, type ProviderPurpose, ProviderRequest } from '../wire/accounts/providers.ts'
import { API_BASE } from '../wire/common.ts'
import type { CallOptions, Requester } from './requester.ts'

/** Signing in with identity providers. */
export interface ProvidersApi {
  /**
   * Returns the URL to redirect the browser to.
   *
   * @throws {ApiError} unknown-provider, provider-unavailable, confirmation-needed
   */
  begin(provider: string, purpose: ProviderPurpose, options?: CallOptions): Promise<string>
  /**
   * Submits the query string of the provider's redirect.
   *
   * @throws {ApiError} foreign-reply, used-reply, provider-denied, registration-closed, identity-taken, other-identity
   */
  accept(provider: string, query: string, options?: CallOptions): Promise<AcceptedReply>
  /** Lists the account's sign-in methods. */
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
      return (await send({ ...options, method: 'POST', path, body: { purpose }, response: ProviderRequest })).value.url
    },
    async accept(provider, query, options) {
      const path = `${pathOf(provider)}/replies`
      return (await send({ ...options, method: 'POST', path, body: { query }, response: AcceptedReply })).value
    },
    async identities(options) {
      return (await send({ ...options, method: 'GET', path: `${API_BASE}/identities`, response: IdentityList })).value
    },
    async removeIdentity(identityId, options) {
      await run({ ...options, method: 'DELETE', path: `${API_BASE}/identities/${encodeURIComponent(identityId)}` })
    },
  }
}
