import { type Static, Type } from 'typebox'
import { AccountId, Login } from './accounts.ts'
import { Timestamp } from './common.ts'
import { ApplySummary, MachineId, MachineState } from './machines.ts'
import { ProviderName } from './providers.ts'

/**
 * Why somebody is an operator: `appointed` by people here · `proven` by her identity provider, for 7 days after each sign-in ·
 * `kept` the provider no longer says so, but nobody else would be left
 */
export const OperatorBasis = Type.Union([Type.Literal('appointed'), Type.Literal('proven'), Type.Literal('kept')])
export type OperatorBasis = Static<typeof OperatorBasis>

/** `GET /administration/accounts`: an account as operators see it: numbers, and nothing that its owner has written. */
export const AdministeredAccount = Type.Object({
  id: AccountId,
  login: Login,
  createdAt: Timestamp,
  /** Last use of a browser session that still exists. */
  lastSeenAt: Type.Optional(Timestamp),
  /** Left out for those who are no operators. */
  operator: Type.Optional(OperatorBasis),
  /** How its owner signs in: `password`, or names of identity providers. */
  signsInBy: Type.Array(Type.String()),
  contexts: Type.Integer(),
  machines: Type.Integer(),
  clusters: Type.Integer(),
  usedBytes: Type.Integer(),
})
export type AdministeredAccount = Static<typeof AdministeredAccount>

/** `GET /administration/providers`: an identity provider, and what is wrong with it now. */
export const AdministeredProvider = Type.Object({
  name: ProviderName,
  title: Type.String(),
  issuer: Type.String(),
  /** How many people sign in with it. */
  people: Type.Integer(),
  /** What `muster-coordinator doctor` says of it; empty when all is well. */
  problems: Type.Array(Type.Object({ detail: Type.String(), fix: Type.Optional(Type.String()) })),
})
export type AdministeredProvider = Static<typeof AdministeredProvider>

export const AdministeredProviderList = Type.Object({ items: Type.Array(AdministeredProvider) })

/** `GET /administration/machines`: how a machine does. Its name, addresses and context are its owner's business. */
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
