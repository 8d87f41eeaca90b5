import type { DeviceKind } from '@muster/protocol/wire/accounts/accounts.ts'
import type { ChannelKind } from '@muster/protocol/wire/accounts/notifications.ts'
import type { Right } from '@muster/protocol/wire/accounts/sharing.ts'
import type { ClusterTables } from './cluster-tables.ts'
import type { MarketTables } from './market-tables.ts'

/**
 * The store's tables. They use only the types that SQLite and PostgreSQL share: times are epoch milliseconds,
 * structured values are JSON text, ids are prefixed strings, and there are no booleans.
 */
export interface Tables extends ClusterTables, MarketTables {
  settings: SettingsTable
  counters: CountersTable
  accounts: AccountsTable
  name_bindings: NameBindingsTable
  identities: IdentitiesTable
  provider_groups: ProviderGroupsTable
  sessions: SessionsTable
  api_tokens: ApiTokensTable
  notification_channels: NotificationChannelsTable
  device_authorizations: DeviceAuthorizationsTable
  contexts: ContextsTable
  context_versions: ContextVersionsTable
  idempotent_replies: IdempotentRepliesTable
  pairings: PairingsTable
  claims: ClaimsTable
  mailbox_messages: MailboxMessagesTable
  machines: MachinesTable
  orders: OrdersTable
  order_deliveries: OrderDeliveriesTable
  order_responses: OrderResponsesTable
  keyrings: KeyringsTable
  tries: TriesTable
  known_locations: KnownLocationsTable
  shares: SharesTable
  groups: GroupsTable
  operators: OperatorsTable
  group_members: GroupMembersTable
  group_invitations: GroupInvitationsTable
  events: EventsTable
}

interface SettingsTable {
  name: string
  value: string
}

interface CountersTable {
  name: string
  value: number
}

export interface AccountsTable {
  id: string
  login: string
  created_at: number
  /** Last sign-in at an identity provider; null for accounts that were made with a password. */
  proven_at: number | null
  /** Null unless an operator has suspended the account. */
  suspended_at: number | null
}

interface NameBindingsTable {
  scope: string
  name: string
  id: string
}

interface IdentitiesTable {
  /** The identity provider, or `password` for the coordinator itself. */
  issuer: string
  /** The user's id at the issuer. */
  subject: string
  account_id: string
  password_hash: string | null
  /** This and the following are null for passwords. */
  id: string | null
  /** The display name at the provider; may be empty. */
  name: string | null
  linked_at: number | null
  /** Time of the last sign-in, if it lacked the groups claim. */
  groups_missing_at: number | null
}

interface ProviderGroupsTable {
  account_id: string
  /** The provider's name in the configuration file. */
  provider: string
  name: string
  /** Time of the sign-in that asserted the membership. */
  proven_at: number
}

export interface SessionsTable {
  id: string
  token_hash: string
  account_id: string
  user_agent: string
  created_at: number
  last_used_at: number
  expires_at: number
  /** When the session last reauthenticated. */
  confirmed_at: number | null
}

export interface ApiTokensTable {
  id: string
  token_hash: string
  account_id: string
  name: string
  scopes: string
  created_at: number
  last_used_at: number | null
  expires_at: number
}

export interface DeviceAuthorizationsTable {
  device_code_hash: string
  user_code: string
  kind: DeviceKind
  client_name: string
  requested_from: string
  network: string
  interval_ms: number
  last_polled_at: number | null
  approved_by: string | null
  expires_at: number
}

export interface ContextsTable {
  id: string
  owner_id: string
  name: string
  description: string
  latest_version: number
  revision: number
  created_at: number
  updated_at: number
}

export interface ContextVersionsTable {
  context_id: string
  version: number
  format: 'plain' | 'age'
  note: string
  digest: string
  size_bytes: number
  body: string
  created_at: number
}

export interface IdempotentRepliesTable {
  account_id: string
  route: string
  idempotency_key: string
  request_digest: string
  status: number
  headers: string
  body: string
  created_at: number
}

export interface PairingsTable {
  id: string
  /** Null once the pairing has ended: live locators are unique. */
  locator: string | null
  state: 'waiting' | 'claimed' | 'completed' | 'burned' | 'expired'
  agent_token_hash: string
  agent_public_key: string
  facts: string
  seen_from: string
  network: string
  claim_id: string | null
  machine_id: string | null
  next_sequence: number
  /** The paired machine that requested the PIN, if any. Only its owner can claim the PIN. */
  owned_machine_id: string | null
  created_at: number
  /** Expiry of the PIN or, after completion, of the mailbox. */
  expires_at: number
}

export type ClaimEnd = 'wrong-pin' | 'protocol' | 'declined' | 'given-up' | 'timed-out' | 'burned' | 'expired'

export interface ClaimsTable {
  id: string
  pairing_id: string
  account_id: string
  network: string
  state: 'open' | 'completed' | ClaimEnd
  message_count: number
  message_chars: number
  created_at: number
  expires_at: number
}

export interface MailboxMessagesTable {
  pairing_id: string
  sequence: number
  claim_id: string
  sender: 'agent' | 'claimant'
  body: string
}

export interface MachinesTable {
  id: string
  owner_id: string
  name: string
  public_key: string
  token_hash: string
  revision: number
  paired_at: number
  last_seen_at: number
  status: string
  /** From the reported status, for counting the users of a version. */
  context_id: string | null
  context_version: number | null
  /** Signed by the client that has paired it. */
  keys: string | null
  /** JSON of a `StoredPinRequest`. */
  pin_request: string | null
  /** JSON of `AgentRuns`. */
  agent_runs: string | null
}

export interface OrdersTable {
  id: string
  account_id: string
  delivery: 'now' | 'later'
  topic: string | null
  /** JSON of a `StoredRollout`; null if every machine may fetch the order. */
  rollout: string | null
  created_at: number
  /** Size of the body plus row overhead; 0 once the body is deleted. */
  size_bytes: number
  body: string
}

export interface OrderDeliveriesTable {
  order_id: string
  machine_id: string
  state: 'waiting' | 'taken' | 'done' | 'expired'
  /** While `waiting` or `taken`, when it expires; afterward, when it is deleted with its responses. */
  ends_at: number
  /** Size of all responses plus row overhead. */
  size_bytes: number
  /** Number of the final response; null while more can arrive. */
  last_number: number | null
}

interface OrderResponsesTable {
  order_id: string
  machine_id: string
  number: number
  body: string
}

export interface KeyringsTable {
  account_id: string
  version: number
  created_at: number
  statement: string
  /** Signing key of the client that was added with this version. */
  welcome_for: string | null
  welcome: string | null
}

export interface TriesTable {
  bucket: string
  /** Distinguishes attempts in the same bucket and millisecond. */
  id: string
  at: number
}

interface KnownLocationsTable {
  account_id: string
  location: string
  seen_at: number
}

interface SharesTable {
  /** The id of a resource of any kind. */
  thing_id: string
  audience: string
  granted: Right
  shared_at: number
}

interface OperatorsTable {
  account_id: string
  basis: 'appointed' | 'proven' | 'kept'
  proven_at: number | null
}

interface GroupsTable {
  id: string
  owner_id: string
  name: string
  created_at: number
}

interface GroupMembersTable {
  group_id: string
  account_id: string
  joined_at: number
}

interface GroupInvitationsTable {
  id: string
  group_id: string
  token_hash: string
  created_at: number
  expires_at: number
  uses_left: number
}

export interface EventsTable {
  /** Position in the global log; never exposed. */
  sequence: number
  /** Position among the account's events: the sequence number that clients see. */
  position: number
  account_id: string
  at: number
  type: string
  subject: string
  actor: string
  data: string
}

/** The email addresses and webhooks that receive an account's notifications. */
export interface NotificationChannelsTable {
  id: string
  account_id: string
  kind: ChannelKind
  target: string
  signing_secret: string | null
  created_at: number
  /** When the message in the outbox is due; null if there is none. */
  due_at: number | null
  /** JSON: the confirmation, the tracked alerts, the outbox and the last attempt. */
  state: string
}
