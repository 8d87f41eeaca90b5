import { type AccountStore, createAccountStore } from './accounts/accounts.ts'
import { type AdministrationStore, createAdministrationStore } from './accounts/administration.ts'
import { type ApiTokenStore, createApiTokenStore } from './accounts/api-tokens.ts'
import { createDeviceStore, type DeviceStore } from './accounts/device-authorizations.ts'
import { createIdentityStore, type IdentityStore } from './accounts/identities.ts'
import { createKnownLocationStore, type KnownLocationStore } from './accounts/known-locations.ts'
import { createNotificationChannelStore, type NotificationChannelStore } from './accounts/notification-channels.ts'
import { createOperatorStore, type OperatorStore } from './accounts/operators.ts'
import { createProviderGroupStore, type ProviderGroupStore } from './accounts/provider-groups.ts'
import { createSessionStore, type SessionStore } from './accounts/sessions.ts'
import { type CloudAccessStore, createCloudAccessStore } from './clouds/cloud-access.ts'
import { type CloudStore, createCloudStore } from './clouds/clouds.ts'
import { type ConsoleRequestStore, createConsoleRequestStore } from './clouds/console-requests.ts'
import { type ClusterCostStore, createClusterCostStore } from './clusters/cluster-costs.ts'
import { type ClusterHistoryStore, createClusterHistoryStore } from './clusters/cluster-history.ts'
import { type ClusterLogStore, createClusterLogStore } from './clusters/cluster-log.ts'
import { type ClusterStore, createClusterStore } from './clusters/clusters.ts'
import { createDeployedCloudStore, type DeployedCloudStore } from './clusters/deployed-clouds.ts'
import { createDeployedContextStore, type DeployedContextStore } from './clusters/deployed-contexts.ts'
import { createDeploymentStore, type DeploymentStore } from './clusters/deployments.ts'
import { createMeshStateStore, type MeshStateStore } from './clusters/mesh-state.ts'
import { createRefusedUploadStore, type RefusedUploadStore } from './clusters/refused-uploads.ts'
import { type ContextVersionStore, createContextVersionStore } from './contexts/context-versions.ts'
import { type ContextStore, createContextStore } from './contexts/contexts.ts'
import { type ClaimStore, createClaimStore } from './machines/claims.ts'
import { createKeyringStore, type KeyringStore } from './machines/keyrings.ts'
import { createMachineStore, type MachineStore } from './machines/machines.ts'
import { createMailboxStore, type MailboxStore } from './machines/mailbox.ts'
import { createOrderStore, type OrderStore } from './machines/orders.ts'
import { createPairingStore, type PairingStore } from './machines/pairings.ts'
import { createMarketStore, type MarketStore } from './market/market.ts'
import { createMarketFeedbackStore, type MarketFeedbackStore } from './market/market-feedback.ts'
import { createMarketTermStore, type MarketTermStore } from './market/market-terms.ts'
import type { Db } from './query.ts'
import { createGroupInvitationStore, type GroupInvitationStore } from './sharing/group-invitations.ts'
import { createGroupStore, type GroupStore } from './sharing/groups.ts'
import { createNameBindingStore, type NameBindingStore } from './sharing/name-bindings.ts'
import { createShareStore, type ShareStore } from './sharing/shares.ts'
import { createMetricCounterStore, type MetricCounterStore } from './system/counters.ts'
import { createEventStore, type EventStore } from './system/events.ts'
import { createIdempotentReplyStore, type IdempotentReplyStore } from './system/idempotent-replies.ts'
import { createSettingStore, type SettingStore } from './system/settings.ts'
import { createStoredBytesStore, type StoredBytesStore } from './system/stored-bytes.ts'
import { createTryStore, type TryStore } from './system/tries.ts'

/** All queries, on the store or within one transaction. */
export interface Repositories {
  readonly settings: SettingStore
  readonly accounts: AccountStore
  readonly identities: IdentityStore
  readonly operators: OperatorStore
  readonly administration: AdministrationStore
  readonly providerGroups: ProviderGroupStore
  readonly sessions: SessionStore
  readonly apiTokens: ApiTokenStore
  readonly notificationChannels: NotificationChannelStore
  readonly devices: DeviceStore
  readonly contexts: ContextStore
  readonly versions: ContextVersionStore
  readonly shares: ShareStore
  readonly market: MarketStore
  readonly marketTerms: MarketTermStore
  readonly marketFeedback: MarketFeedbackStore
  readonly groups: GroupStore
  readonly invitations: GroupInvitationStore
  readonly replies: IdempotentReplyStore
  readonly pairings: PairingStore
  readonly claims: ClaimStore
  readonly mailbox: MailboxStore
  readonly machines: MachineStore
  readonly orders: OrderStore
  readonly keyrings: KeyringStore
  readonly clusters: ClusterStore
  readonly meshState: MeshStateStore
  readonly clusterCosts: ClusterCostStore
  readonly clusterHistory: ClusterHistoryStore
  readonly clusterLog: ClusterLogStore
  readonly clouds: CloudStore
  readonly nameBindings: NameBindingStore
  readonly cloudAccess: CloudAccessStore
  readonly deployments: DeploymentStore
  readonly refusedUploads: RefusedUploadStore
  readonly deployedClouds: DeployedCloudStore
  readonly deployedContexts: DeployedContextStore
  readonly consoleRequests: ConsoleRequestStore
  readonly storedBytes: StoredBytesStore
  readonly metricCounters: MetricCounterStore
  readonly tries: TryStore
  readonly knownLocations: KnownLocationStore
  readonly events: EventStore
}

/** Collects the topics that a transaction changed, which are notified after it commits. */
export interface Touched {
  account(id: string): void
}

/** Creates all queries on one connection. */
export function createRepositories(db: Db, touched: Touched): Repositories {
  return {
    settings: createSettingStore(db),
    accounts: createAccountStore(db),
    identities: createIdentityStore(db),
    operators: createOperatorStore(db),
    administration: createAdministrationStore(db),
    providerGroups: createProviderGroupStore(db),
    sessions: createSessionStore(db),
    apiTokens: createApiTokenStore(db),
    notificationChannels: createNotificationChannelStore(db),
    devices: createDeviceStore(db),
    contexts: createContextStore(db),
    versions: createContextVersionStore(db),
    shares: createShareStore(db),
    market: createMarketStore(db),
    marketTerms: createMarketTermStore(db),
    marketFeedback: createMarketFeedbackStore(db),
    groups: createGroupStore(db),
    invitations: createGroupInvitationStore(db),
    replies: createIdempotentReplyStore(db),
    pairings: createPairingStore(db),
    claims: createClaimStore(db),
    mailbox: createMailboxStore(db),
    machines: createMachineStore(db),
    orders: createOrderStore(db),
    keyrings: createKeyringStore(db),
    clusters: createClusterStore(db),
    meshState: createMeshStateStore(db),
    clusterCosts: createClusterCostStore(db),
    clusterHistory: createClusterHistoryStore(db),
    clusterLog: createClusterLogStore(db),
    clouds: createCloudStore(db),
    nameBindings: createNameBindingStore(db),
    cloudAccess: createCloudAccessStore(db),
    deployments: createDeploymentStore(db),
    refusedUploads: createRefusedUploadStore(db),
    deployedClouds: createDeployedCloudStore(db),
    deployedContexts: createDeployedContextStore(db),
    consoleRequests: createConsoleRequestStore(db),
    storedBytes: createStoredBytesStore(db),
    metricCounters: createMetricCounterStore(db),
    tries: createTryStore(db),
    knownLocations: createKnownLocationStore(db),
    events: createEventStore(db, touched.account),
  }
}
