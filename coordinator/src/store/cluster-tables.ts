import type { Generated } from 'kysely'

/** Tables of clusters, and of the clouds that they run in. */
export interface ClusterTables {
  clusters: ClustersTable
  cluster_definitions: ClusterDefinitionsTable
  join_token_entries: JoinTokenEntriesTable
  cluster_revocations: ClusterRevocationsTable
  cluster_notes: ClusterNotesTable
  cluster_log: ClusterLogTable
  cluster_costs: ClusterCostsTable
  cluster_history: ClusterHistoryTable
  clouds: CloudsTable
  cloud_offers: CloudOffersTable
  cloud_access: CloudAccessTable
  declined_clouds: DeclinedCloudsTable
  deployments: DeploymentsTable
  deployed_clouds: DeployedCloudsTable
  deployed_contexts: DeployedContextsTable
  agent_questions: AgentQuestionsTable
}

export interface ClustersTable {
  id: string
  owner_id: string
  name: string
  coordinator: string
  version: number
  approved_version: Generated<number>
  created_at: number
  updated_at: number
}

interface ClusterDefinitionsTable {
  cluster_id: string
  version: number
  token: string
  content: string
  /** Of token and content. */
  size_bytes: number
  created_at: number
}

/** The issuer's journal: what became of each join token; the tokens themselves are stored as hashes. */
interface JoinTokenEntriesTable {
  cluster_id: string
  sequence: number
  entry: string
}

interface ClusterRevocationsTable {
  cluster_id: string
  issuer: string
  version: number
  token: string
}

interface ClusterNotesTable {
  cluster_id: string
  name: string
  value: string
}

interface ClusterLogTable {
  cluster_id: string
  number: number
  /** Bytes of all entries of the cluster up to this one, deleted ones too. */
  through_bytes: number
  /** JSON of a `ClusterLogEntry` without its number. */
  entry: string
}

interface ClusterCostsTable {
  cluster_id: string
  /** In UTC, such as `2026-01-31`. */
  day: string
  /** In the definition. */
  cloud: string
  /** JSON of `ServiceCosts`. */
  services: string
}

interface ClusterHistoryTable {
  cluster_id: string
  /** In the definition. */
  cloud: string
  at: number
  /** JSON of a `UsagePoint` without its time. */
  point: string
}

export interface CloudsTable {
  id: string
  owner_id: string
  name: string
  created_at: number
  /** Null while its owner has it switched on. */
  disabled_at: number | null
  enrollment_hash: string | null
  enrollment_expires_at: number | null
  /** Of the enrolled agent, as are all that follow; null without one. */
  token_hash: string | null
  peer: string | null
  sealing: string | null
  seen_at: number | null
  /** Since when it answers; null when that has ended. */
  online_since: number | null
  report: string | null
  /** Of the last event that it has told. */
  event_number: number
}

interface CloudOffersTable {
  cloud_id: string
  catalog: string
  offered_at: number
}

interface CloudAccessTable {
  cloud_id: string
  version: number
  /** Signed by a client of the owner. */
  statement: string
  /** What it says: JSON of `CloudAccess`. */
  list: string
  /** JSON of a `CloudHandOver` that its agent has to hear. */
  hand_over: string | null
}

interface DeclinedCloudsTable {
  cloud_id: string
  account_id: string
  granted: 'use' | 'own'
}

export interface DeploymentsTable {
  /** It outlives the cluster while an agent that was written off may still have machines of it. */
  cluster_id: string
  owner_id: string
  revision: number
  state: 'running' | 'ending' | 'ended'
  definition_version: number
  changed_at: number
  ends_at: number | null
  /** Since when no machine is started, by the wish of its owner. */
  paused_at: number | null
  /** JSON of the names of clouds that its workers leave; null: none. */
  leaving: string | null
  /** Name of the cloud that they were moved to. */
  destination: string | null
  /** JSON of `DeployedMachines`. */
  machines: string
  /** JSON of `DrainedMachines`. */
  drained: string
  /** JSON of `SettledAmendment`. */
  amended: string | null
  /** What agents get: two compact JWS and a JSON text. */
  signed: string
  definition: string
  document: string
  bundle: string | null
  /** Of all texts. */
  size_bytes: number
}

export interface DeployedCloudsTable {
  cluster_id: string
  cloud_id: string
  /** In the definition. */
  name: string
  /** Of the agent that the definition names. */
  peer: string
  /** `leaving`: nothing of the cluster is to be left there. `forgotten`: the same, and nobody waits for it. */
  state: 'serving' | 'leaving' | 'forgotten'
  /** That its agent follows; null before its first report. */
  revision: number | null
  machine_count: number
  /** JSON of what it has told. */
  report: string
  /** JSON of a `DeploymentRequest` for this cloud alone, which the cluster goes on without. */
  farewell: string | null
  farewell_revision: number | null
}

/** Machines by the context that they have. */
interface DeployedContextsTable {
  cluster_id: string
  cloud_id: string
  context_id: string
  version: number
  machines: number
  failed: number
}

/** Questions of people for cloud agents, for as long as somebody waits. */
interface AgentQuestionsTable {
  id: string
  cloud_id: string
  expires_at: number
  /** When its agent gets it, if it has not answered by then. */
  due_at: number
  question: string
  /** Sealed; null until the agent has answered. */
  answer: string | null
}
