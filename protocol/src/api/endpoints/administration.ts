import { Type } from 'typebox'
import { Login } from '../../wire/accounts/accounts.ts'
import { Group } from '../../wire/accounts/groups.ts'
import { API_BASE, PageQuery, pageOf } from '../../wire/common.ts'
import { EntryId, ModeratedEntry, Moderation } from '../../wire/contexts/market.ts'
import {
  AdministeredAccount,
  AdministeredCloud,
  AdministeredMachine,
  AdministeredProviderList,
  SystemStatus,
} from '../../wire/coordinator/administration.ts'
import type { Endpoints } from '../endpoint.ts'

const AccountQuery = Type.Object({
  ...PageQuery.properties,
  login: Type.Optional(Type.String({ maxLength: 40, description: 'Substring of the sign-in name' })),
})
const MachineQuery = Type.Object({
  ...PageQuery.properties,
  hasFailed: Type.Optional(Type.Boolean({ description: 'Only machines whose last apply failed' })),
})
const ByLogin = Type.Object({ login: Login })
const ById = Type.Object({ id: EntryId })

/** Operator functions across all accounts. */
export const ADMINISTRATION_ENDPOINTS = {
  status: {
    id: 'getSystemStatus',
    route: 'GET /administration/status',
    summary: 'Get the coordinator’s health and the versions in use',
    auth: 'operator',
    scopes: ['administration:read'],
    response: SystemStatus,
  },
  clouds: {
    id: 'listAllClouds',
    route: 'GET /administration/clouds',
    summary: 'List the status of all clouds',
    auth: 'operator',
    scopes: ['administration:read'],
    query: PageQuery,
    response: pageOf(AdministeredCloud),
  },
  accounts: {
    id: 'listAllAccounts',
    route: 'GET /administration/accounts',
    summary: 'List all accounts',
    auth: 'operator',
    scopes: ['administration:read'],
    query: AccountQuery,
    response: pageOf(AdministeredAccount),
  },
  machines: {
    id: 'listAllMachines',
    route: 'GET /administration/machines',
    summary: 'List the status of all machines',
    auth: 'operator',
    scopes: ['administration:read'],
    query: MachineQuery,
    response: pageOf(AdministeredMachine),
  },
  groups: {
    id: 'listAllGroups',
    route: 'GET /administration/groups',
    summary: 'List all groups',
    auth: 'operator',
    scopes: ['administration:read'],
    query: PageQuery,
    response: pageOf(Group),
  },
  providers: {
    id: 'listIdentityProviders',
    route: 'GET /administration/providers',
    summary: 'List identity providers and their problems',
    auth: 'operator',
    scopes: ['administration:read'],
    response: AdministeredProviderList,
    returns: 'items',
  },
  appoint: {
    id: 'grantOperatorRole',
    route: 'PUT /administration/operators/:login',
    summary: 'Grant the operator role',
    auth: 'operatorSession',
    params: ByLogin,
  },
  dismiss: {
    id: 'revokeOperatorRole',
    route: 'DELETE /administration/operators/:login',
    summary: 'Revoke the operator role',
    auth: 'operatorSession',
    params: ByLogin,
  },
  suspend: {
    id: 'suspendAccount',
    route: 'PUT /administration/accounts/:login/suspension',
    summary: 'Suspend an account',
    auth: 'operatorSession',
    params: ByLogin,
  },
  resume: {
    id: 'resumeAccount',
    route: 'DELETE /administration/accounts/:login/suspension',
    summary: 'Resume a suspended account',
    auth: 'operatorSession',
    params: ByLogin,
  },
  deleteAccount: {
    id: 'deleteAccount',
    route: 'DELETE /administration/accounts/:login',
    summary: 'Delete an account and everything it owns',
    auth: 'operatorSession',
    params: ByLogin,
  },
  market: {
    id: 'listModeratedEntries',
    route: 'GET /administration/market',
    summary: 'List reported or hidden market entries',
    auth: 'operator',
    scopes: ['administration:read'],
    query: PageQuery,
    response: pageOf(ModeratedEntry),
  },
  moderate: {
    id: 'moderateMarketEntry',
    route: 'PUT /administration/market/:id',
    summary: 'Mark an entry as official, or hide or unhide it, which closes its reports',
    auth: 'operator',
    scopes: ['administration:write'],
    params: ById,
    body: Moderation,
  },
} as const satisfies Endpoints

/** Where a browser downloads the audit log. It is not JSON, so it is not in the table. */
export const AUDIT_LOG_PATH = `${API_BASE}/administration/audit-log`
