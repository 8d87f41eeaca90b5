import { type Static, Type } from 'typebox'
import { AccountId, Login } from '../accounts/accounts.ts'
import { MAX_KEYRING_VERSIONS, SealingKey, StatementText } from '../accounts/keyring.ts'
import { Audience } from '../accounts/sharing.ts'
import { idSchema, MAX_MESSAGE_LENGTH, Timestamp } from '../common.ts'
import { MAX_EXCHANGE_WAIT_MS } from '../machines/orders.ts'
import { CloudCatalog, CloudUser, Price } from './clouds.ts'
import { ClusterId, ClusterLabel, PeerId } from './clusters.ts'
import { PendingConsoleRequest } from './consoles.ts'
import { ClusterDayCosts } from './costs.ts'
import { MAX_REPORTED_MACHINES, MachineReport, NeededMachines } from './deployments.ts'
import { MachineName } from './labels.ts'
import { CloudNetwork } from './network-report.ts'
import { HostStatuses } from './own-machines.ts'
import { CloudPhase, ReportedQueue } from './scaling.ts'
import { DeploymentRequest, Digest } from './signed-clusters.ts'
import { CloudCondition, MAX_CONDITIONS } from './status.ts'
import { Upkeep } from './upkeep.ts'
import { ClusterUse } from './usage.ts'
import { VolumeReports } from './volumes.ts'

/** Longest poll of a cloud agent. It is shorter than a machine's, because the status of whole clusters depends on it. */
export const AGENT_HEARTBEAT_MS = 15_000
/** A cloud agent that has not been seen for this long is offline. */
export const AGENT_SILENT_AFTER_MS = 3 * AGENT_HEARTBEAT_MS

/*
 * A cloud is one account at a provider, served by one cloud agent. Its owner registers it and gets a token, which the
 * agent presents once to enroll. From then on the agent long-polls the coordinator, as machines do.
 */

export const CloudId = idSchema('cld')

/** Maximum number of console requests in one exchange response. */
export const MAX_CONSOLE_REQUESTS = 10

/** Maximum number of accounts that a cloud can be shared with. */
export const MAX_CLOUD_USERS = 200

/** Maximum number of clusters per agent. */
export const MAX_AGENT_CLUSTERS = 200

/** Maximum number of clusters of one guest per agent, and of all guests together. The rest is kept for the owner. */
export const MAX_GUEST_CLUSTERS = { each: 50, total: 150 } as const

/** Maximum number of users in a report: those with access, and former guests who still have machines. */
export const MAX_REPORTED_USERS = MAX_CLOUD_USERS + MAX_AGENT_CLUSTERS

/** Maximum number of daily cost records per exchange. The rest follow in the next one. */
export const MAX_REPORTED_DAYS = 500

const Message = Type.String({ maxLength: MAX_MESSAGE_LENGTH })
const Address = Type.String({ minLength: 1, maxLength: 256 })

/** The provider account that an agent's credentials belong to. */
export const CloudAccount = Type.Object({ id: Type.String({ maxLength: 255 }), region: Type.Optional(Message) })
export type CloudAccount = Static<typeof CloudAccount>

/** A condition that blocks an agent. `code` is a `CloudError` code or one of the agent's alarms. */
export const CloudProblem = Type.Object({
  code: Type.String({ maxLength: 60 }),
  message: Message,
  hint: Type.Optional(Message),
  since: Timestamp,
})
export type CloudProblem = Static<typeof CloudProblem>

/** A signed access list as base64url. */
export const AccessText = Type.String({ pattern: '^[A-Za-z0-9_-]+$', maxLength: 200_000, description: 'base64url' })

/** Why an agent's configuration refuses guests, and how its owner can change that. */
export const GuestNotice = Type.Object({ message: Message, hint: Message })
export type GuestNotice = Static<typeof GuestNotice>

/** An agent's status report about its cloud. */
export const CloudReport = Type.Object({
  driver: ClusterLabel,
  /** Name and version of the agent program. */
  program: Type.String({ maxLength: 100 }),
  /** A random id, generated each time the agent starts. */
  run: Type.Optional(Type.String({ maxLength: 40 })),
  /** Multiaddrs at which machines and other members can reach the agent. */
  addresses: Type.Array(Address, { maxItems: 8 }),
  account: Type.Optional(CloudAccount),
  problems: Type.Array(CloudProblem, { maxItems: 20 }),
  upkeep: Type.Optional(Upkeep),
  /** Number of machines that may exist, across all clusters. */
  machines: Type.Integer({ minimum: 0 }),
  /** The accounts other than the owner that may use the cloud. */
  users: Type.Optional(Type.Array(CloudUser, { maxItems: MAX_REPORTED_USERS })),
  guestNotice: Type.Optional(GuestNotice),
  /** The volumes of all accounts. Absent if there are none. */
  volumes: Type.Optional(VolumeReports),
  /** Version of the `CloudAccess` in effect; 0 before the first. Absent if the agent has signed lists disabled. */
  access: Type.Optional(Type.Integer({ minimum: 0 })),
  /** The `keysFingerprint` of the devices of the cloud's owner that the agent trusts. */
  ownerKeys: Type.Optional(Type.String({ maxLength: 100 })),
})
export type CloudReport = Static<typeof CloudReport>

/** `POST /clouds` (Idempotency-Key required). Names are unique per owner, else 409 `cloud-name-taken`. */
export const NewCloud = Type.Object({ name: ClusterLabel })
export type NewCloud = Static<typeof NewCloud>

/** The instance that `muster up` has created for a cloud's agent. It outlives clusters. */
export const CloudGateway = Type.Object({
  id: Type.String({ pattern: '^gw[0-9a-f]{10}$' }),
  flavor: Type.Optional(Type.String({ maxLength: 255 })),
  /** @default 1 */
  cpus: Type.Optional(Type.Integer({ minimum: 0, maximum: 100_000 })),
  address: Address,
  /** Whether this coordinator runs on it. */
  hasCoordinator: Type.Boolean(),
  /** Whether ports besides ssh are open, for other clouds and outside machines. */
  isOpen: Type.Optional(Type.Boolean()),
  /** Whether the agent of the cloud `own` runs on it too. */
  hasOwnCloud: Type.Optional(Type.Boolean()),
  /** Of its instance, disks and address together. */
  hourlyCost: Type.Optional(Price),
})
export type CloudGateway = Static<typeof CloudGateway>

/** A cloud, as returned by `GET /clouds` and `GET /clouds/{id}`. */
export const Cloud = Type.Object({
  id: CloudId,
  name: ClusterLabel,
  /** The owner of a shared cloud. Definitions refer to it as `OWNER/NAME`. */
  owner: Type.Optional(Login),
  /** The group that it is shared through; absent if it is shared with the account directly. */
  through: Type.Optional(Audience),
  /** This account's clusters that may have machines there. Only in `GET /clouds/{id}`. */
  clusters: Type.Optional(Type.Array(ClusterLabel)),
  createdAt: Timestamp,
  /** False if the owner has turned the cloud off, which stops new launches. Changed with `PATCH /clouds/{id}`. */
  isEnabled: Type.Boolean(),
  /** Whether an agent has enrolled, and (`isOnline`) whether it is connected now. */
  isEnrolled: Type.Boolean(),
  isOnline: Type.Boolean(),
  seenAt: Type.Optional(Timestamp),
  /** PeerId of the enrolled agent. */
  peer: Type.Optional(PeerId),
  /** The key to which contexts for this cloud's machines are sealed. */
  sealing: Type.Optional(SealingKey),
  /** The agent's latest report. For a shared cloud, `account` is omitted and `users` and `volumes` are only the caller's. */
  report: Type.Optional(CloudReport),
  /** Only for the owner. */
  gateway: Type.Optional(CloudGateway),
})
export type Cloud = Static<typeof Cloud>

export const CloudChange = Type.Object({
  isEnabled: Type.Optional(Type.Boolean()),
  gateway: Type.Optional(CloudGateway),
})
export type CloudChange = Static<typeof CloudChange>

/**
 * A single-use token for enrolling an agent. `POST /clouds/{id}/token` issues a new one and revokes the current agent.
 */
export const EnrollmentToken = Type.Object({ cloud: Cloud, token: Type.String(), expiresAt: Timestamp })
export type EnrollmentToken = Static<typeof EnrollmentToken>

/** `GET /clouds/{id}/catalog`: the latest catalog that the agent reported; 404 `no-catalog` before the first. */
export const StoredCatalog = Type.Object({ catalog: CloudCatalog, reportedAt: Timestamp })
export type StoredCatalog = Static<typeof StoredCatalog>

/** `POST /clouds/enroll`, with the enrollment token as bearer: the keys of a new agent. */
export const Enrollment = Type.Object({ peer: PeerId, sealing: SealingKey })
export type Enrollment = Static<typeof Enrollment>

/** Response to an enrollment. The agent stores the token and authenticates with it from now on. */
export const EnrolledAgent = Type.Object({
  cloudId: CloudId,
  name: ClusterLabel,
  /** The account that owns the cloud. */
  owner: AccountId,
  token: Type.String(),
  /** The coordinator's key in the meshes. */
  coordinator: PeerId,
})
export type EnrolledAgent = Static<typeof EnrolledAgent>

/** An agent's status report for one cluster. Deleted machines are omitted. */
export const ClusterReport = Type.Object({
  cluster: ClusterId,
  /** The deployment revision that the agent is reconciling; 0 if it has rejected every one so far. */
  revision: Type.Integer({ minimum: 0 }),
  /** True if the agent is deleting all of the cluster's machines in its cloud, and will launch no more. */
  isEnding: Type.Optional(Type.Boolean()),
  machines: Type.Array(MachineReport, { maxItems: MAX_REPORTED_MACHINES }),
  /** The volumes that the cluster has, or was the last to have. Absent if there are none. */
  volumes: Type.Optional(VolumeReports),
  /** Desired counts of the autoscaled services. */
  needed: Type.Optional(Type.Array(NeededMachines, { maxItems: 64 })),
  /** Set only in an overflow cloud. */
  phase: Type.Optional(CloudPhase),
  use: Type.Optional(ClusterUse),
  /** Absent until the cluster's queue has reported. */
  queue: Type.Optional(ReportedQueue),
  /** Absent if the cluster has no overlay network. */
  network: Type.Optional(CloudNetwork),
  /** Only in the cloud `own`. */
  hosts: Type.Optional(HostStatuses),
  /** Of the cloud agent. */
  upkeep: Type.Optional(Upkeep),
  /** False if the cloud shows consoles only in its own dashboard. @default true */
  hasConsoles: Type.Optional(Type.Boolean()),
  /** Why the deployment is blocked, fully or in part. */
  problem: Type.Optional(Message),
  conditions: Type.Optional(Type.Array(CloudCondition, { maxItems: MAX_CONDITIONS })),
})
export type ClusterReport = Static<typeof ClusterReport>

/** A user-facing event of a cluster in one cloud. */
export const AgentEvent = Type.Object({
  /** Sequence number per agent, used to detect duplicates. */
  number: Type.Integer({ minimum: 1 }),
  cluster: ClusterId,
  at: Timestamp,
  /** Its name, if the event is about one machine. */
  machine: Type.Optional(MachineName),
  text: Message,
  /** The provider's error text, or the last lines of a console. */
  details: Type.Optional(Type.String({ maxLength: 8000 })),
  isProblem: Type.Boolean(),
})
export type AgentEvent = Static<typeof AgentEvent>

/** A version of an account's `Keyring`. */
export const SeenKeyring = Type.Object({
  account: AccountId,
  version: Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER }),
})
export type SeenKeyring = Static<typeof SeenKeyring>

/** What an agent has of one cluster, so that each side can send what the other lacks. */
export const ReceivedDeployment = Type.Object({
  cluster: ClusterId,
  revision: Type.Integer({ minimum: 1 }),
  /** Hash of the signed deployment. A revision number can be used twice after a restore from backup. */
  digest: Digest,
})
export type ReceivedDeployment = Static<typeof ReceivedDeployment>

/**
 * `POST /clouds/self/exchange` with the agent's token. A long poll like `MachineExchange`: it carries the agent's
 * updates and returns when there is work or after `waitMs`. A new request ends the previous one.
 */
export const AgentExchange = Type.Object({
  report: CloudReport,
  /** Absent if unchanged. */
  catalog: Type.Optional(CloudCatalog),
  /** Only the clusters that changed since the last response. */
  clusters: Type.Array(ClusterReport, { maxItems: MAX_AGENT_CLUSTERS }),
  /** In order. Resent until an exchange that contains them gets a response. */
  events: Type.Array(AgentEvent, { maxItems: 100 }),
  received: Type.Array(ReceivedDeployment, { maxItems: MAX_AGENT_CLUSTERS }),
  /** The deployment that the last response named in `missing`. */
  upload: Type.Optional(DeploymentRequest),
  /** Daily costs that have increased since they were last reported. */
  costs: Type.Optional(Type.Array(ClusterDayCosts, { maxItems: MAX_REPORTED_DAYS })),
  /**
   * Highest `CloudAccess` version seen, whether or not it was trusted. Absent on agents that accept no signed lists.
   */
  access: Type.Optional(Type.Integer({ minimum: 0 })),
  /** The newest keyring versions that the agent has received, for the owners of its cloud and clusters. */
  keyrings: Type.Optional(Type.Array(SeenKeyring, { maxItems: MAX_AGENT_CLUSTERS })),
  /**
   * The value from the last response, so that the coordinator responds at once if the cloud was turned on or off
   * between polls.
   */
  isEnabled: Type.Optional(Type.Boolean()),
  waitMs: Type.Integer({ minimum: 0, maximum: MAX_EXCHANGE_WAIT_MS }),
})
export type AgentExchange = Static<typeof AgentExchange>

/** Response to an `AgentExchange`. */
export const AgentExchangeResponse = Type.Object({
  isEnabled: Type.Boolean(),
  /** Deployments newer than those the agent has. */
  deployments: Type.Array(DeploymentRequest, { maxItems: MAX_AGENT_CLUSTERS }),
  /** A cluster whose deployment the coordinator lacks, usually after a restore from backup. The agent uploads it. */
  missing: Type.Optional(ClusterId),
  /** Clusters that the agent has reported as fully deleted and can now forget. */
  ended: Type.Array(ClusterId, { maxItems: MAX_AGENT_CLUSTERS }),
  /** A signed `CloudAccess` newer than the version that the agent has seen. */
  access: Type.Optional(AccessText),
  /** Signed `Keyring`s newer than the agent's, oldest first within each account. */
  keyrings: Type.Optional(Type.Array(StatementText, { maxItems: MAX_KEYRING_VERSIONS })),
  /** Console requests that users are waiting on. Resent until the agent responds. */
  consoleRequests: Type.Optional(Type.Array(PendingConsoleRequest, { maxItems: MAX_CONSOLE_REQUESTS })),
  /**
   * True if the coordinator's disk is full. It has stored no events or catalog, so the agent must resend everything
   * later.
   */
  isFull: Type.Optional(Type.Boolean()),
  /**
   * The `run` of the previous request. If it repeatedly differs from the agent's own, two agents are using the same
   * key.
   */
  formerRun: Type.Optional(Type.String({ maxLength: 40 })),
})
export type AgentExchangeResponse = Static<typeof AgentExchangeResponse>
