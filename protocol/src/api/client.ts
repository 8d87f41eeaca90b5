import type { Secret } from '../secret.ts'
import { isCluster } from '../wire/contexts/market.ts'
import { Meta } from '../wire/coordinator/meta.ts'
import { createEndpointClient, type EndpointClient } from './endpoint.ts'
import { ACCOUNT_ENDPOINTS } from './endpoints/accounts.ts'
import { ADMINISTRATION_ENDPOINTS } from './endpoints/administration.ts'
import { CLOUD_ENDPOINTS } from './endpoints/clouds.ts'
import { CLUSTER_ENDPOINTS } from './endpoints/clusters.ts'
import { CONTEXT_ENDPOINTS } from './endpoints/contexts.ts'
import { GROUP_ENDPOINTS } from './endpoints/groups.ts'
import { MACHINE_ENDPOINTS } from './endpoints/machines.ts'
import { MARKET_ENDPOINTS } from './endpoints/market.ts'
import { NOTIFICATION_ENDPOINTS } from './endpoints/notifications.ts'
import { ORDER_ENDPOINTS } from './endpoints/orders.ts'
import { PAIRING_ENDPOINTS } from './endpoints/pairings.ts'
import { PROVIDER_ENDPOINTS } from './endpoints/providers.ts'
import { RELEASE_ENDPOINTS } from './endpoints/releases.ts'
import { publicationEndpoints, shareEndpoints } from './endpoints/sharing.ts'
import { type CallOptions, createRequester, type Requester, type RequesterOptions } from './requester.ts'

/**
 * A typed client for the coordinator's API. Responses are validated against the schemas in `wire/`, and failures throw
 * an `ApiError`. It is stateless and safe for concurrent use.
 */
export interface ApiClient {
  readonly baseUrl: string
  readonly accounts: EndpointClient<typeof ACCOUNT_ENDPOINTS>
  readonly providers: EndpointClient<typeof PROVIDER_ENDPOINTS>
  readonly contexts: EndpointClient<typeof CONTEXT_ENDPOINTS> & { readonly shares: SharesApi }
  readonly market: EndpointClient<typeof MARKET_ENDPOINTS> & PublicationsApi
  readonly groups: EndpointClient<typeof GROUP_ENDPOINTS>
  readonly pairings: EndpointClient<typeof PAIRING_ENDPOINTS>
  readonly machines: EndpointClient<typeof MACHINE_ENDPOINTS>
  readonly orders: EndpointClient<typeof ORDER_ENDPOINTS>
  readonly clusters: EndpointClient<typeof CLUSTER_ENDPOINTS> & { readonly shares: SharesApi }
  readonly clouds: EndpointClient<typeof CLOUD_ENDPOINTS>
  readonly notifications: EndpointClient<typeof NOTIFICATION_ENDPOINTS>
  readonly releases: EndpointClient<typeof RELEASE_ENDPOINTS>
  readonly administration: EndpointClient<typeof ADMINISTRATION_ENDPOINTS>
  /** Low-level access, for streamed responses. */
  readonly requester: Requester
  /** Fetches the coordinator's version and keys. Requires no sign-in. */
  meta(options?: CallOptions): Promise<Meta>
  /** Returns a client for the same coordinator with another token, or with none. */
  withToken(token: Secret | undefined): ApiClient
}

/** Creates a client. Nothing is sent before the first call. */
export function createApiClient(options: RequesterOptions): ApiClient {
  const requester = createRequester(options)
  return {
    baseUrl: options.baseUrl,
    accounts: createEndpointClient(requester, ACCOUNT_ENDPOINTS),
    providers: createEndpointClient(requester, PROVIDER_ENDPOINTS),
    contexts: {
      ...createEndpointClient(requester, CONTEXT_ENDPOINTS),
      shares: createEndpointClient(requester, shareEndpoints('contexts')),
    },
    market: { ...createEndpointClient(requester, MARKET_ENDPOINTS), ...createPublicationsApi(requester) },
    groups: createEndpointClient(requester, GROUP_ENDPOINTS),
    pairings: createEndpointClient(requester, PAIRING_ENDPOINTS),
    machines: createEndpointClient(requester, MACHINE_ENDPOINTS),
    orders: createEndpointClient(requester, ORDER_ENDPOINTS),
    clusters: {
      ...createEndpointClient(requester, CLUSTER_ENDPOINTS),
      shares: createEndpointClient(requester, shareEndpoints('clusters')),
    },
    clouds: createEndpointClient(requester, CLOUD_ENDPOINTS),
    notifications: createEndpointClient(requester, NOTIFICATION_ENDPOINTS),
    releases: createEndpointClient(requester, RELEASE_ENDPOINTS),
    administration: createEndpointClient(requester, ADMINISTRATION_ENDPOINTS),
    requester,
    async meta(call) {
      return (await requester.send({ ...call, method: 'GET', path: '/.well-known/muster.json', response: Meta })).value
    },
    withToken: (token) => createApiClient({ ...options, token }),
  }
}

/** Sharing for one kind of resource. */
export type SharesApi = EndpointClient<ReturnType<typeof shareEndpoints>>

type PublicationsApi = EndpointClient<ReturnType<typeof publicationEndpoints>>

/** Publishes contexts and clusters alike: the ID determines the collection. */
function createPublicationsApi(requester: Requester): PublicationsApi {
  const apiFor = (id: string) =>
    createEndpointClient(requester, publicationEndpoints(isCluster({ id }) ? 'clusters' : 'contexts'))
  return {
    publish: (id, ...rest) => apiFor(id).publish(id, ...rest),
    withdraw: (id, ...rest) => apiFor(id).withdraw(id, ...rest),
  }
}
