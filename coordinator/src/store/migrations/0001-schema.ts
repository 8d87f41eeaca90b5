import { type Kysely, SqliteAdapter, sql } from 'kysely'
import type { Migration } from 'kysely/migration'

// The columns are documented in ../schema/. A table must come after those that it references.

const ACCOUNTS = `
create table accounts (
  id text primary key,
  login text not null unique,
  created_at bigint not null,
  proven_at bigint,
  suspended_at bigint
);

create table identities (
  issuer text not null,
  subject text not null,
  account_id text not null references accounts (id) on delete cascade,
  password_hash text,
  id text,
  name text,
  linked_at bigint,
  groups_missing_at bigint,
  primary key (issuer, subject)
);
create index identities_by_account on identities (account_id);

create table sessions (
  id text primary key,
  token_hash text not null unique,
  account_id text not null references accounts (id),
  user_agent text not null,
  created_at bigint not null,
  last_used_at bigint not null,
  expires_at bigint not null,
  confirmed_at bigint
);
create index sessions_by_account on sessions (account_id, id);

create table api_tokens (
  id text primary key,
  token_hash text not null unique,
  account_id text not null references accounts (id),
  name text not null,
  scopes text not null,
  created_at bigint not null,
  last_used_at bigint,
  expires_at bigint not null
);
create index api_tokens_by_account on api_tokens (account_id, id);

create table device_authorizations (
  device_code_hash text primary key,
  user_code text not null unique,
  client_name text not null,
  requested_from text not null,
  interval_ms bigint not null,
  last_polled_at bigint,
  approved_by text references accounts (id),
  expires_at bigint not null,
  kind text default 'program' not null,
  network text default '' not null
);

create table known_locations (
  account_id text not null references accounts (id) on delete cascade,
  location text not null,
  seen_at bigint not null,
  primary key (account_id, location)
);
create index familiar_places_age on known_locations (seen_at);

create table provider_groups (
  account_id text not null references accounts (id) on delete cascade,
  provider text not null,
  name text not null,
  proven_at bigint not null,
  primary key (account_id, provider, name)
);
create index provider_groups_age on provider_groups (proven_at);
create index provider_groups_by_name on provider_groups ((provider || ':' || name));

create table operators (
  account_id text primary key references accounts (id),
  basis text not null,
  proven_at bigint
);

create table notification_channels (
  id text primary key,
  account_id text not null references accounts (id) on delete cascade,
  kind text not null,
  target text not null,
  signing_secret text,
  created_at bigint not null,
  due_at bigint,
  state text not null
);
create index notification_channels_by_account on notification_channels (account_id);
`

const SYSTEM = `
create table settings (
  name text primary key,
  value text not null
);

create table counters (
  name text primary key,
  value bigint not null
);
insert into counters (name, value) values ('events', 0), ('tries', 0);

create table tries (
  bucket text not null,
  id text not null,
  at bigint not null,
  primary key (bucket, id)
);
create index tries_by_time on tries (at);

create table idempotent_replies (
  account_id text not null references accounts (id),
  route text not null,
  idempotency_key text not null,
  request_digest text not null,
  status bigint not null,
  headers text not null,
  body text not null,
  created_at bigint not null,
  primary key (account_id, route, idempotency_key)
);

create table events (
  sequence bigint primary key,
  account_id text not null,
  at bigint not null,
  type text not null,
  subject text not null,
  actor text not null,
  data text not null,
  position bigint default 0 not null
);
create unique index events_by_account on events (account_id, position);
`

const SHARING = `
create table shares (
  thing_id text not null,
  audience text not null,
  granted text not null,
  shared_at bigint not null,
  primary key (thing_id, audience)
);
create index shares_by_audience on shares (audience, granted, thing_id);

create table groups (
  id text primary key,
  owner_id text not null references accounts (id) on delete cascade,
  name text not null,
  created_at bigint not null,
  unique (owner_id, name)
);

create table group_members (
  group_id text not null references groups (id) on delete cascade,
  account_id text not null references accounts (id) on delete cascade,
  joined_at bigint not null,
  primary key (account_id, group_id)
);
create index group_members_by_group on group_members (group_id);

create table group_invitations (
  id text primary key,
  group_id text not null references groups (id) on delete cascade,
  token_hash text not null unique,
  created_at bigint not null,
  expires_at bigint not null,
  uses_left bigint not null
);
create index group_invitations_by_group on group_invitations (group_id);

create table name_bindings (
  scope text not null,
  name text not null,
  id text not null,
  primary key (scope, name)
);
`

const CONTEXTS = `
create table contexts (
  id text primary key,
  owner_id text not null references accounts (id),
  name text not null,
  description text not null,
  latest_version bigint not null,
  revision bigint not null,
  created_at bigint not null,
  updated_at bigint not null,
  unique (owner_id, name)
);

create table context_versions (
  context_id text not null references contexts (id) on delete cascade,
  version bigint not null,
  format text not null,
  note text not null,
  digest text not null,
  size_bytes bigint not null,
  created_at bigint not null,
  body text not null,
  primary key (context_id, version)
);
create index context_versions_sizes on context_versions (context_id, size_bytes);
`

const MACHINES = `
create table machines (
  id text primary key,
  owner_id text not null references accounts (id),
  name text not null,
  public_key text not null,
  token_hash text not null unique,
  revision bigint not null,
  paired_at bigint not null,
  last_seen_at bigint not null,
  status text not null,
  context_id text,
  context_version bigint,
  keys text,
  pin_request text,
  agent_runs text
);
create index machines_by_owner on machines (owner_id, id);
create index machines_by_context on machines (owner_id, context_id, context_version);
create index machines_by_context_of_all on machines (context_id, owner_id);

create table pairings (
  id text primary key,
  locator text unique,
  state text not null,
  agent_token_hash text not null unique,
  agent_public_key text not null,
  facts text not null,
  seen_from text not null,
  network text not null,
  claim_id text,
  machine_id text,
  next_sequence bigint not null,
  created_at bigint not null,
  expires_at bigint not null,
  owned_machine_id text references machines (id) on delete cascade
);
create index pairings_by_expiry on pairings (state, expires_at);
create index pairings_by_machine on pairings (owned_machine_id);

create table claims (
  id text primary key,
  pairing_id text not null references pairings (id) on delete cascade,
  account_id text not null references accounts (id),
  network text not null,
  state text not null,
  message_count bigint not null,
  message_chars bigint not null,
  created_at bigint not null,
  expires_at bigint not null
);
create index claims_by_pairing on claims (pairing_id);
create index claims_by_account on claims (account_id);

create table mailbox_messages (
  pairing_id text not null references pairings (id) on delete cascade,
  sequence bigint not null,
  claim_id text not null,
  sender text not null,
  body text not null,
  primary key (pairing_id, sequence)
);

create table orders (
  id text primary key,
  account_id text not null references accounts (id) on delete cascade,
  delivery text not null,
  topic text,
  rollout text,
  created_at bigint not null,
  size_bytes bigint not null,
  body text not null
);
create index orders_by_account on orders (account_id, size_bytes);

create table order_deliveries (
  order_id text not null references orders (id) on delete cascade,
  machine_id text not null references machines (id) on delete cascade,
  state text not null,
  ends_at bigint not null,
  size_bytes bigint not null,
  last_number bigint,
  primary key (order_id, machine_id)
);
create index order_deliveries_by_machine on order_deliveries (machine_id, state);
create index order_deliveries_by_end on order_deliveries (ends_at);

create table order_responses (
  order_id text not null,
  machine_id text not null,
  number bigint not null,
  body text not null,
  primary key (order_id, machine_id, number),
  foreign key (order_id, machine_id) references order_deliveries (order_id, machine_id) on delete cascade
);

create table keyrings (
  account_id text not null references accounts (id) on delete cascade,
  version bigint not null,
  created_at bigint not null,
  statement text not null,
  welcome_for text,
  welcome text,
  primary key (account_id, version)
);
`

const CLOUDS = `
create table clouds (
  id text primary key,
  owner_id text not null references accounts (id),
  name text not null,
  created_at bigint not null,
  disabled_at bigint,
  gateway text,
  enrollment_hash text unique,
  enrollment_expires_at bigint,
  token_hash text unique,
  peer text,
  sealing text,
  seen_at bigint,
  online_since bigint,
  report text,
  event_number bigint not null,
  unique (owner_id, name),
  unique (owner_id, peer)
);

create table cloud_catalogs (
  cloud_id text primary key references clouds (id) on delete cascade,
  catalog text not null,
  reported_at bigint not null
);

create table cloud_access (
  cloud_id text primary key references clouds (id) on delete cascade,
  version bigint not null,
  statement text not null,
  list text not null
);

create table declined_clouds (
  cloud_id text not null references clouds (id) on delete cascade,
  account_id text not null references accounts (id) on delete cascade,
  primary key (cloud_id, account_id)
);
create index declined_clouds_by_account on declined_clouds (account_id);
`

const CLUSTERS = `
create table clusters (
  id text primary key,
  owner_id text not null references accounts (id),
  name text not null,
  coordinator text not null,
  version bigint not null,
  created_at bigint not null,
  updated_at bigint not null,
  unique (owner_id, name)
);

create table cluster_definitions (
  cluster_id text not null references clusters (id) on delete cascade,
  version bigint not null,
  content text not null,
  created_at bigint not null,
  size_bytes bigint default 0 not null,
  primary key (cluster_id, version)
);
create index cluster_definitions_sizes on cluster_definitions (cluster_id, size_bytes);

create table cluster_revocations (
  cluster_id text not null references clusters (id) on delete cascade,
  issuer text not null,
  version bigint not null,
  token text not null,
  primary key (cluster_id, issuer)
);

create table cluster_notes (
  cluster_id text not null references clusters (id) on delete cascade,
  name text not null,
  value text not null,
  primary key (cluster_id, name)
);

create table deployments (
  cluster_id text primary key,
  owner_id text not null references accounts (id) on delete cascade,
  revision bigint not null,
  state text not null,
  definition_version bigint not null,
  changed_at bigint not null,
  signed text not null,
  definition text not null,
  document text not null,
  bundle text,
  size_bytes bigint not null,
  ends_at bigint,
  desired text default '' not null,
  digest text default '' not null,
  is_final bigint default 0 not null
);
create index deployments_by_owner on deployments (owner_id, state, size_bytes);
create index deployments_by_end on deployments (state, ends_at);

create table deployed_clouds (
  cluster_id text not null references deployments (cluster_id) on delete cascade,
  cloud_id text not null references clouds (id) on delete cascade,
  name text not null,
  peer text not null,
  state text not null,
  revision bigint,
  machine_count bigint not null,
  report text not null,
  farewell text,
  farewell_revision bigint,
  final_revision bigint,
  empty_revision bigint,
  primary key (cluster_id, cloud_id)
);
create index deployed_clouds_by_cloud on deployed_clouds (cloud_id);

create table cluster_log (
  cluster_id text not null references clusters (id) on delete cascade,
  number bigint not null,
  through_bytes bigint not null,
  entry text not null,
  primary key (cluster_id, number)
);
create index cluster_log_by_size on cluster_log (cluster_id, through_bytes);

create table console_requests (
  id text primary key,
  cloud_id text not null references clouds (id) on delete cascade,
  expires_at bigint not null,
  due_at bigint not null,
  request text not null,
  response text
);
create index agent_questions_by_cloud on console_requests (cloud_id);

create table cluster_costs (
  cluster_id text not null references clusters (id) on delete cascade,
  day text not null,
  cloud text not null,
  services text not null,
  primary key (cluster_id, day, cloud)
);

create table cluster_history (
  cluster_id text not null references clusters (id) on delete cascade,
  cloud text not null,
  at bigint not null,
  point text not null,
  primary key (cluster_id, cloud, at)
);

create table deployed_contexts (
  cluster_id text not null,
  cloud_id text not null,
  context_id text not null,
  version bigint not null,
  machines bigint not null,
  primary key (cluster_id, cloud_id, context_id, version),
  foreign key (cluster_id, cloud_id) references deployed_clouds (cluster_id, cloud_id) on delete cascade
);
create index deployed_contexts_by_context on deployed_contexts (context_id);
create index deployed_contexts_by_cloud on deployed_contexts (cloud_id);

create table signed_definitions (
  cluster_id text primary key references clusters (id) on delete cascade,
  serial bigint not null,
  version bigint not null,
  access_version bigint not null,
  token text not null,
  document text not null,
  size_bytes bigint not null
);

create table deleted_clusters (
  id text primary key
);

create table refused_uploads (
  cloud_id text not null references clouds (id) on delete cascade,
  cluster_id text not null,
  digest text not null,
  name text,
  owner_id text,
  reason text not null,
  refused_at bigint not null,
  retry_at bigint,
  primary key (cloud_id, cluster_id)
);

create table cluster_administrators (
  cluster_id text not null references clusters (id) on delete cascade,
  account_id text not null references accounts (id) on delete cascade,
  primary key (cluster_id, account_id)
);
create index cluster_administrators_by_account on cluster_administrators (account_id);
`

const MARKET = `
create table market_entries (
  id text primary key,
  owner_id text not null references accounts (id) on delete cascade,
  name text not null,
  summary text not null,
  description text not null,
  tags text not null,
  license text not null,
  size_bytes bigint not null,
  version bigint not null,
  published_at bigint not null,
  official_at bigint,
  hidden_at bigint,
  title text default '' not null,
  category text default 'other' not null,
  icon text default 'package' not null
);
create index market_entries_by_owner on market_entries (owner_id, name);
create index market_entries_by_time on market_entries (published_at, id);

create table market_versions (
  entry_id text not null references market_entries (id) on delete cascade,
  version bigint not null,
  published_at bigint not null,
  withdrawn_at bigint,
  primary key (entry_id, version)
);

create table market_terms (
  term text collate "C" not null,
  entry_id text not null references market_entries (id) on delete cascade,
  weight integer not null,
  primary key (term, entry_id, weight)
);
create index market_terms_by_entry on market_terms (entry_id);

create table market_stars (
  entry_id text not null references market_entries (id) on delete cascade,
  account_id text not null references accounts (id) on delete cascade,
  primary key (entry_id, account_id)
);
create index market_stars_by_account on market_stars (account_id);

create table market_reports (
  entry_id text not null references market_entries (id) on delete cascade,
  account_id text not null references accounts (id) on delete cascade,
  reason text not null,
  reported_at bigint not null,
  primary key (entry_id, account_id)
);
create index market_reports_by_account on market_reports (account_id);
`

/** All tables, for both SQLite and PostgreSQL. After the first release, every change is a new migration. */
export const schema: Migration = {
  async up(db: Kysely<unknown>) {
    const script = [ACCOUNTS, SYSTEM, SHARING, CONTEXTS, MACHINES, CLOUDS, CLUSTERS, MARKET].join('')
    // Prefix search needs byte order. It is SQLite's default, and PostgreSQL calls it "C".
    const isSqlite = db.getExecutor().adapter instanceof SqliteAdapter
    const statements = (isSqlite ? script.replaceAll(' collate "C"', '') : script).split(';\n').filter(Boolean)
    for (const statement of statements) await sql.raw(statement).execute(db)
  },
}
