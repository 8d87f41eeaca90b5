import type { Secret } from '../secret.ts'
import { Meta } from '../wire/coordinator/meta.ts'
import { type AccountsApi, createAccountsApi } from './accounts-api.ts'
import { type AdministrationApi, createAdministrationApi } from './administration-api.ts'
import { type CloudsApi, createCloudsApi } from './clouds-api.ts'
import { type ClustersApi, createClustersApi } from './clusters-api.ts'
import { type ContextsApi, createContextsApi } from './contexts-api.ts'
import { createGroupsApi, type GroupsApi } from './groups-api.ts'
import { createMachinesApi, type MachinesApi } from './machines-api.ts'
import { createMarketApi, type MarketApi } from './market-api.ts'
import { createNotificationsApi, type NotificationsApi } from './notifications-api.ts'
import { createOrdersApi, type OrdersApi } from './orders-api.ts'
import { createPairingsApi, type PairingsApi } from './pairings-api.ts'
import { createProvidersApi, type ProvidersApi } from './providers-api.ts'
import { createReleasesApi, type ReleasesApi } from './releases-api.ts'
import { type CallOptions, createRequester, type Requester, type RequesterOptions } from './requester.ts'

/**
 * A typed client for the coordinator's API. Responses are validated against the schemas in `wire/`, and failures throw
 * an `ApiError`. It is stateless and safe for concurrent use.
 */
export interface ApiClient {
  readonly baseUrl: string
  readonly accounts: AccountsApi
  readonly providers: ProvidersApi
  readonly contexts: ContextsApi
  readonly market: MarketApi
  readonly groups: GroupsApi
  readonly pairings: PairingsApi
  readonly machines: MachinesApi
  readonly orders: OrdersApi
  readonly clusters: ClustersApi
  readonly clouds: CloudsApi
  readonly notifications: NotificationsApi
  readonly releases: ReleasesApi
  readonly administration: AdministrationApi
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
    accounts: createAccountsApi(requester),
    providers: createProvidersApi(requester),
    contexts: createContextsApi(requester),
    market: createMarketApi(requester),
    groups: createGroupsApi(requester),
    pairings: createPairingsApi(requester),
    machines: createMachinesApi(requester),
    orders: createOrdersApi(requester),
    clusters: createClustersApi(requester),
    clouds: createCloudsApi(requester),
    notifications: createNotificationsApi(requester),
    releases: createReleasesApi(requester),
    administration: createAdministrationApi(requester),
    requester,
    async meta(call) {
      return (await requester.send({ ...call, method: 'GET', path: '/.well-known/muster.json', response: Meta })).value
    },
    withToken: (token) => createApiClient({ ...options, token }),
  }
}
