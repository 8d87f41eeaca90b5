import { Type } from 'typebox'
import { AccessChange, CloudAccessQuery, StoredCloudAccess } from '../../wire/clusters/cloud-access.ts'
import {
  AgentExchange,
  AgentExchangeResponse,
  Cloud,
  CloudChange,
  CloudId,
  EnrolledAgent,
  Enrollment,
  EnrollmentToken,
  NewCloud,
  StoredCatalog,
} from '../../wire/clusters/cloud-agents.ts'
import { SignedCloudOrder } from '../../wire/clusters/cloud-machines.ts'
import { ClusterId } from '../../wire/clusters/clusters.ts'
import { PendingConsoleRequest, SealedConsole } from '../../wire/clusters/consoles.ts'
import { NO_NUL, PageQuery, pageOf } from '../../wire/common.ts'
import { AGENT_WAIT_MS, type Endpoints } from '../endpoint.ts'

const ById = Type.Object({ id: CloudId })
const ListQuery = Type.Object({
  ...PageQuery.properties,
  name: Type.Optional(Type.String({ maxLength: 63, pattern: NO_NUL, description: 'Exact name' })),
})

/** Clouds, and the agents that serve them. */
export const CLOUD_ENDPOINTS = {
  list: {
    id: 'listClouds',
    route: 'GET /clouds',
    summary: 'List your clouds and those shared with you',
    auth: 'account',
    scopes: ['clusters:read'],
    query: ListQuery,
    response: pageOf(Cloud),
  },
  get: {
    id: 'getCloud',
    route: 'GET /clouds/:id',
    summary: 'Get a cloud and the status of its agent',
    auth: 'account',
    scopes: ['clusters:read'],
    params: ById,
    response: Cloud,
  },
  catalog: {
    id: 'getCloudCatalog',
    route: 'GET /clouds/:id/catalog',
    summary: 'Get a cloud’s catalog',
    auth: 'account',
    scopes: ['clusters:read'],
    params: ById,
    query: Type.Object({ cluster: Type.Optional(ClusterId) }),
    response: StoredCatalog,
  },
  create: {
    id: 'createCloud',
    route: 'POST /clouds',
    summary: 'Create a cloud and an enrollment token for its agent',
    auth: 'account',
    scopes: ['clusters:write'],
    body: NewCloud,
    isIdempotent: true,
    status: 201,
    response: EnrollmentToken,
  },
  // Session only: with a stolen API token, an attacker could enroll an agent and receive all later deployments.
  renewToken: {
    id: 'createEnrollmentToken',
    route: 'POST /clouds/:id/token',
    summary: 'Create a new enrollment token and revoke the current agent',
    auth: 'session',
    params: ById,
    status: 201,
    response: EnrollmentToken,
  },
  change: {
    id: 'updateCloud',
    route: 'PATCH /clouds/:id',
    summary: 'Enable or disable a cloud, or record its gateway',
    auth: 'account',
    scopes: ['clusters:write'],
    params: ById,
    body: CloudChange,
    response: Cloud,
  },
  // Session only: with a stolen API token, an attacker could replace the cloud with another of the same name.
  remove: {
    id: 'deleteCloud',
    route: 'DELETE /clouds/:id',
    summary: 'Delete a cloud and revoke its agent',
    auth: 'session',
    params: ById,
  },
  access: {
    id: 'getCloudAccess',
    route: 'GET /clouds/:id/access',
    summary: 'Get a cloud’s access list, or look up a user by name',
    auth: 'account',
    scopes: ['clusters:read'],
    params: ById,
    query: CloudAccessQuery,
    response: StoredCloudAccess,
  },
  setAccess: {
    id: 'setCloudAccess',
    route: 'PUT /clouds/:id/access',
    summary: 'Replace a cloud’s access list',
    auth: 'account',
    scopes: ['clusters:write'],
    params: ById,
    body: AccessChange,
  },
  giveBack: {
    id: 'leaveCloud',
    route: 'DELETE /clouds/:id/share',
    summary: 'Leave a cloud that is shared with you',
    auth: 'account',
    scopes: ['clusters:write'],
    params: ById,
  },
  order: {
    id: 'sendCloudOrder',
    route: 'POST /clouds/:id/orders',
    summary: 'List, stop or delete the machines in your cloud; the coordinator only relays the signed order',
    auth: 'account',
    scopes: ['clusters:write'],
    params: ById,
    body: SignedCloudOrder,
    response: SealedConsole,
    extraMs: AGENT_WAIT_MS,
  },
  volumeOrder: {
    id: 'sendVolumeOrder',
    route: 'POST /clouds/:id/volume-orders',
    summary: 'Delete a volume in a cloud that you may use; the coordinator only relays the signed order',
    auth: 'account',
    scopes: ['clusters:write'],
    params: ById,
    body: SignedCloudOrder,
    response: SealedConsole,
    extraMs: AGENT_WAIT_MS,
  },
  enroll: {
    id: 'enrollCloudAgent',
    route: 'POST /clouds/enroll',
    summary: 'Exchange an enrollment token for an agent token',
    auth: 'enrollment',
    body: Enrollment,
    status: 201,
    response: EnrolledAgent,
  },
  exchange: {
    id: 'exchangeCloudStatus',
    route: 'POST /clouds/self/exchange',
    summary: 'Report cloud and machine status, and long-poll for deployments',
    auth: 'cloudAgent',
    body: AgentExchange,
    response: AgentExchangeResponse,
  },
  sendConsoleResponse: {
    id: 'respondToConsoleRequest',
    route: 'POST /clouds/self/console-requests/:id',
    summary: 'Respond to a console request',
    auth: 'cloudAgent',
    params: Type.Pick(PendingConsoleRequest, ['id']),
    body: SealedConsole,
  },
} as const satisfies Endpoints
