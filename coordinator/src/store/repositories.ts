import { createAccountStore } from './accounts/accounts.ts'
import { createAdministrationStore } from './accounts/administration.ts'
import { createApiTokenStore } from './accounts/api-tokens.ts'
import { createDeviceStore } from './accounts/device-authorizations.ts'
import { createIdentityStore } from './accounts/identities.ts'
import { createKnownLocationStore } from './accounts/known-locations.ts'
import { createNotificationChannelStore } from './accounts/notification-channels.ts'
import { createOperatorStore } from './accounts/operators.ts'
import { createProviderGroupStore } from './accounts/provider-groups.ts'
import { createSessionStore } from './accounts/sessions.ts'
import { createCloudAccessStore } from './clouds/cloud-access.ts'
import { createCloudStore } from './clouds/clouds.ts'
import { createConsoleRequestStore } from './clouds/console-requests.ts'
import { createClusterCostStore } from './clusters/cluster-costs.ts'
import { createClusterHistoryStore } from './clusters/cluster-history.ts'
import { createClusterLogStore } from './clusters/cluster-log.ts'
import { createClusterStore } from './clusters/clusters.ts'
import { createDeployedCloudStore } from './clusters/deployed-clouds.ts'
import { createDeployedContextStore } from './clusters/deployed-contexts.ts'
import { createDeploymentStore } from './clusters/deployments.ts'
import { createMeshStateStore } from './clusters/mesh-state.ts'
import { createRefusedUploadStore } from './clusters/refused-uploads.ts'
import { createContextVersionStore } from './contexts/context-versions.ts'
import { createContextStore } from './contexts/contexts.ts'
import { createClaimStore } from './machines/claims.ts'
import { createKeyringStore } from './machines/keyrings.ts'
import { createMachineStore } from './machines/machines.ts'
import { createMailboxStore } from './machines/mailbox.ts'
import { createOrderStore } from './machines/orders.ts'
import { createPairingStore } from './machines/pairings.ts'
import { createMarketStore } from './market/market.ts'
import { createMarketFeedbackStore } from './market/market-feedback.ts'
import { createMarketTermStore } from './market/market-terms.ts'
import type { Db } from './query.ts'
import { createGroupInvitationStore } from './sharing/group-invitations.ts'
import { createGroupStore } from './sharing/groups.ts'
import { createNameBindingStore } from './sharing/name-bindings.ts'
import { createShareStore } from './sharing/shares.ts'
import { createMetricCounterStore } from './system/counters.ts'
import { createEventStore } from './system/events.ts'
import { createIdempotentReplyStore } from './system/idempotent-replies.ts'
import { createSettingStore } from './system/settings.ts'
import { createStoredBytesStore } from './system/stored-bytes.ts'
import { createTryStore } from './system/tries.ts'

/** All queries, on the store or within one transaction. */
export type Repositories = Readonly<ReturnType<typeof createRepositories>>

/** Collects the topics that a transaction changed, which are notified after it commits. */
export interface Touched {
  account(id: string): void
}

/** Creates all queries on one connection. */
export function createRepositories(db: Db, touched: Touched) {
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
