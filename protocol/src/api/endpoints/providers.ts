import { Type } from 'typebox'
import {
  AcceptedReply,
  IdentityId,
  IdentityList,
  NewProviderReply,
  NewProviderRequest,
  ProviderName,
  ProviderRequest,
} from '../../wire/accounts/providers.ts'
import type { Endpoints } from '../endpoint.ts'

const params = Type.Object({ provider: ProviderName })

/** Signing in with identity providers. */
export const PROVIDER_ENDPOINTS = {
  begin: {
    id: 'startProviderSignIn',
    route: 'POST /providers/:provider/requests',
    summary: 'Start a sign-in with an identity provider',
    auth: 'sameSite',
    params,
    body: NewProviderRequest,
    status: 201,
    response: ProviderRequest,
  },
  accept: {
    id: 'completeProviderSignIn',
    route: 'POST /providers/:provider/replies',
    summary: 'Complete a sign-in with the identity provider’s response',
    auth: 'sameSite',
    params,
    body: NewProviderReply,
    response: AcceptedReply,
  },
  identities: {
    id: 'listIdentities',
    route: 'GET /identities',
    summary: 'List the account’s sign-in methods',
    auth: 'account',
    scopes: ['account:read'],
    response: IdentityList,
  },
  removeIdentity: {
    id: 'unlinkIdentity',
    route: 'DELETE /identities/:id',
    summary: 'Unlink an identity from the account',
    auth: 'session',
    params: Type.Object({ id: IdentityId }),
  },
} as const satisfies Endpoints
