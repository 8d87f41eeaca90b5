import { type Static, Type } from 'typebox'
import { AccountId, Login } from '../accounts/accounts.ts'
import { ProviderName } from '../accounts/providers.ts'
import { Day } from '../clusters/costs.ts'
import { idSchema, Timestamp } from '../common.ts'
import { ApplySummary, MachineId, MachineState } from '../machines/machines.ts'

/**
 * Why a user is an operator. `appointed`: granted on this coordinator. `proven`: asserted by their identity provider,
 * for 7 days after each sign-in. `kept`: no longer asserted, but they are the last operator.
 */
export const OperatorBasis = Type.Union([Type.Literal('appointed'), Type.Literal('proven'), Type.Literal('kept')])
export type OperatorBasis = Static<typeof OperatorBasis>

/** `GET /administration/accounts`: an account as operators see it, with counts but none of its content. */
export const AdministeredAccount = Type.Object({
  id: AccountId,
  login: Login,
  createdAt: Timestamp,
  /** Last use of a browser session that still exists. */
  lastSeenAt: Type.Optional(Timestamp),
  /** Absent unless the account is suspended. */
  suspendedAt: Type.Optional(Timestamp),
  /** Absent unless the account is an operator. */
  operator: Type.Optional(OperatorBasis),
  /** Sign-in methods: `password`, or names of identity providers. */
  signsInBy: Type.Array(Type.String()),
  contexts: Type.Integer(),
  machines: Type.Integer(),
  clusters: Type.Integer(),
  usedBytes: Type.Integer(),
})
export type AdministeredAccount = Static<typeof AdministeredAccount>

/** `GET /administration/providers`: an identity provider and its current problems. */
export const AdministeredProvider = Type.Object({
  name: ProviderName,
  title: Type.String(),
  issuer: Type.String(),
  /** Number of users who sign in with it. */
  people: Type.Integer(),
  /** The findings of `muster-coordinator doctor`; empty if the provider is healthy. */
  problems: Type.Array(Type.Object({ detail: Type.String(), fix: Type.Optional(Type.String()) })),
})
export type AdministeredProvider = Static<typeof AdministeredProvider>

export const AdministeredProviderList = Type.Object({ items: Type.Array(AdministeredProvider) })

/** `GET /administration/machines`: a machine's health. Its name, addresses and context are private to its owner. */
export const AdministeredMachine = Type.Object({
  id: MachineId,
  owner: Login,
  pairedAt: Timestamp,
  lastSeenAt: Timestamp,
  isOnline: Type.Boolean(),
  state: MachineState,
  agentVersion: Type.String(),
  lastApply: Type.Optional(ApplySummary),
})
export type AdministeredMachine = Static<typeof AdministeredMachine>

/** `GET /administration/clouds`: a cloud's health. Its name, provider account and error messages are private to its owner. */
export const AdministeredCloud = Type.Object({
  id: idSchema('cld'),
  owner: Login,
  state: Type.Enum(['online', 'degraded', 'disabled', 'offline', 'unenrolled']),
  seenAt: Type.Optional(Timestamp),
  driver: Type.Optional(Type.String()),
  agentVersion: Type.Optional(Type.String()),
  machines: Type.Optional(Type.Integer({ description: 'Absent while the agent is offline.' })),
  problems: Type.Optional(
    Type.Array(Type.String(), { description: 'Error codes. Absent while the agent is offline.' }),
  ),
})
export type AdministeredCloud = Static<typeof AdministeredCloud>

/** The result of one readiness check. */
export const HealthCheck = Type.Object({
  name: Type.Enum(['store', 'migrations', 'disk']),
  isOk: Type.Boolean(),
  detail: Type.String(),
  durationMs: Type.Number(),
})
export type HealthCheck = Static<typeof HealthCheck>

/** `GET /readyz` */
export const Readiness = Type.Object({ isReady: Type.Boolean(), checks: Type.Array(HealthCheck) })

const VersionCounts = Type.Array(Type.Object({ version: Type.String(), count: Type.Integer() }), {
  description: 'The most common versions, as last reported.',
})

/** `GET /administration/status`: the health of the replica that responds, and the versions in use. */
export const SystemStatus = Type.Object({
  version: Type.String(),
  database: Type.String({ description: 'Product and version.' }),
  checks: Type.Array(HealthCheck),
  cloudAgents: VersionCounts,
  machineAgents: VersionCounts,
})
export type SystemStatus = Static<typeof SystemStatus>

/** The query of `GET /administration/audit-log`. `since` is the first day to include, in UTC. */
export const AuditLogQuery = Type.Object({
  format: Type.Enum(['csv', 'jsonl'], { default: 'csv' }),
  since: Type.Optional(Day),
})
export type AuditLogQuery = Static<typeof AuditLogQuery>
