import { catalogForGuests } from '@muster/clusters/sharing/cloud-guests.ts'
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
} from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { SignedCloudOrder } from '@muster/protocol/wire/clusters/cloud-machines.ts'
import { ClusterId } from '@muster/protocol/wire/clusters/clusters.ts'
import { PendingConsoleRequest, SealedConsole } from '@muster/protocol/wire/clusters/consoles.ts'
import { PageQuery, pageOf } from '@muster/protocol/wire/common.ts'
import type { FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { type Access, accessOf, decideAccess } from '../../access.ts'
import { changeCloud, createCloud, issueEnrollment, removeCloud } from '../../clouds/change.ts'
import { acceptConsoleResponse, relayCloudOrder } from '../../clouds/console-requests.ts'
import { enrollAgent } from '../../clouds/enroll.ts'
import { createAgentExchange } from '../../clouds/exchange.ts'
import { presentCloud, presentClouds } from '../../clouds/present.ts'
import { findAdministered, readClusterClouds } from '../../clusters/administrators.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { closedSignal } from '../../http/closed-signal.ts'
import { ApiError, notFound } from '../../http/errors/api-error.ts'
import { createIdempotencyGuard } from '../../http/idempotency.ts'
import {
  IdempotencyKey,
  needsAccount,
  needsCloudAgent,
  needsEnrollment,
  needsSession,
  noContent,
  problems,
  success,
} from '../../http/route-schemas.ts'
import { NO_NUL } from '../../http/validation/json-body.ts'
import type { App, Parts } from '../../parts.ts'
import { readPerson } from '../../sharing/person.ts'
import type { StoredCloud } from '../../store/clouds/clouds.ts'
import type { Repositories } from '../../store/repositories.ts'
import { wireTime } from '../../wire-time.ts'

const SMALL_BODY = 16_384
/** Body limit for a signed order. */
const ORDER_BODY = 50_000
/** Body limit for sealed console output. */
const CONSOLE_RESPONSE_BODY = 310_000
/** Body limit for a large public cloud's catalog, or for reports on 10,000 machines. */
const EXCHANGE_BODY = 10_000_000
const tags = ['clouds']
const ById = Type.Object({ id: CloudId })
const ListQuery = Type.Object({
  ...PageQuery.properties,
  name: Type.Optional(Type.String({ maxLength: 63, pattern: NO_NUL, description: 'Exact name' })),
})
const account = ['not-signed-in', 'scope-missing', 'cross-site', 'not-found'] as const
const keyed = ['idempotency-key-missing', 'idempotency-key-reused', 'request-in-flight'] as const

/** Registers the routes for clouds and their agents. */
export function registerCloudRoutes(app: App, parts: Parts): void {
  const { store, clock } = parts
  const { read } = parts.store
  const runIdempotent = createIdempotencyGuard(parts)
  /** Issues the token in a separate step, because the idempotent response is stored and must not contain it. */
  const enrollmentFor = (request: FastifyRequest, cloudId: string) =>
    parts.store.write(async (tx) => {
      const cloud = await findOwnCloud(tx, request, cloudId)
      return issueEnrollment(parts, tx, cloud)
    })
  const exchange = createAgentExchange(parts)

  app.get('/clouds', {
    onRequest: parts.guards.account('clusters:read'),
    schema: {
      tags,
      operationId: 'listClouds',
      summary: 'List your clouds and those shared with you',
      ...needsAccount('clusters:read'),
      querystring: ListQuery,
      response: { 200: success(pageOf(Cloud), 'Newest first.'), ...problems(...account, 'invalid-cursor') },
    },
    handler: async (request, reply) => {
      const by = accountOf(request)
      const access = decideAccess(await readPerson(read, by), 'use')
      const { name } = request.query
      return parts.paginate(request, reply, {
        scope: ['clouds', by.accountId, name ?? ''],
        query: request.query,
        read: (page) => read.clouds.list(access, name, page),
        keyOf: (cloud) => cloud.id,
        present: (clouds) => presentClouds(read, clouds, by),
      })
    },
  })

  app.get('/clouds/:id', {
    onRequest: parts.guards.account('clusters:read'),
    schema: {
      tags,
      operationId: 'getCloud',
      summary: 'Get a cloud and the status of its agent',
      ...needsAccount('clusters:read'),
      params: ById,
      response: { 200: success(Cloud, 'The current state.'), ...problems(...account) },
    },
    handler: async (request) => {
      const by = accountOf(request)
      const cloud = await findCloud(read, decideAccess(await readPerson(read, by), 'use'), request.params.id)
      const [presented] = await presentClouds(read, [cloud], by)
      if (presented === undefined) throw notFound()
      if (presented.owner === undefined) return presented
      return { ...presented, clusters: [...(await read.deployedClouds.usersOf(cloud.id, by.accountId))] }
    },
  })

  app.get('/clouds/:id/catalog', {
    onRequest: parts.guards.account('clusters:read'),
    schema: {
      tags,
      operationId: 'getCloudCatalog',
      summary: 'Get a cloud’s catalog',
      ...needsAccount('clusters:read'),
      params: ById,
      querystring: Type.Object({ cluster: Type.Optional(ClusterId) }),
      response: {
        200: success(StoredCatalog, 'As last reported by the agent.'),
        ...problems(...account, 'no-catalog'),
      },
    },
    handler: async (request) => {
      const by = accountOf(request)
      const { cluster: clusterId } = request.query
      // A co-administrator plans with what the cluster's owner sees.
      const cluster = clusterId === undefined ? undefined : await findAdministered(read, by, clusterId)
      const defined = cluster && (await readClusterClouds(read, cluster, by.requestedAt))
      if (defined?.some(({ id }) => id === request.params.id) === false) throw notFound()
      const access = decideAccess(await readPerson(read, { ...by, accountId: cluster?.ownerId ?? by.accountId }), 'use')
      const { id, ownerId } = await findCloud(read, access, request.params.id)
      const last = await read.clouds.catalog(id)
      if (last === undefined) throw new ApiError('no-catalog')
      const catalog = ownerId === access.owner ? last.catalog : catalogForGuests(last.catalog)
      return { catalog, reportedAt: wireTime(last.reportedAt) }
    },
  })

  app.post('/clouds', {
    bodyLimit: SMALL_BODY,
    onRequest: parts.guards.account('clusters:write'),
    schema: {
      tags,
      operationId: 'createCloud',
      summary: 'Create a cloud and an enrollment token for its agent',
      ...needsAccount('clusters:write'),
      headers: IdempotencyKey,
      body: NewCloud,
      response: {
        201: success(EnrollmentToken, 'The token is shown only once; a retry returns a new token.'),
        ...problems(...account, ...keyed, 'cloud-name-taken', 'too-many'),
      },
    },
    handler: async (request, reply) => {
      const { accountId } = accountOf(request)
      const made = await runIdempotent(request, reply, accountId, (tx) =>
        createCloud(parts, tx, accountId, request.body),
      )
      const { agent } = await findOwnCloud(parts.store.read, request, made.id)
      // The agent has already enrolled with the first token, and a retry must not revoke it.
      if (agent !== null) throw new ApiError('cloud-name-taken')
      reply.header('cache-control', 'no-store')
      return reply.send(await enrollmentFor(request, made.id))
    },
  })

  app.post('/clouds/:id/token', {
    bodyLimit: SMALL_BODY,
    // Session only: with a stolen API token, an attacker could enroll an agent and receive all later deployments.
    onRequest: parts.guards.session,
    schema: {
      tags,
      operationId: 'createEnrollmentToken',
      summary: 'Create a new enrollment token and revoke the current agent',
      ...needsSession,
      params: ById,
      response: { 201: success(EnrollmentToken, 'The token is shown only once.'), ...problems(...account) },
    },
    handler: async (request, reply) => {
      const issued = await enrollmentFor(request, request.params.id)
      return reply.code(201).header('cache-control', 'no-store').send(issued)
    },
  })

  app.patch('/clouds/:id', {
    bodyLimit: SMALL_BODY,
    onRequest: parts.guards.account('clusters:write'),
    schema: {
      tags,
      operationId: 'updateCloud',
      summary: 'Enable or disable a cloud, or record its gateway',
      ...needsAccount('clusters:write'),
      params: ById,
      body: CloudChange,
      response: { 200: success(Cloud, 'The agent is notified immediately.'), ...problems(...account) },
    },
    handler: async (request) => {
      const { id } = request.params
      const changed = await store.write(async (tx) =>
        changeCloud(parts, tx, await findOwnCloud(tx, request, id), request.body),
      )
      return presentCloud(changed, clock.now())
    },
  })

  app.delete('/clouds/:id', {
    // Session only: with a stolen API token, an attacker could replace the cloud with another of the same name.
    onRequest: parts.guards.session,
    schema: {
      tags,
      operationId: 'deleteCloud',
      summary: 'Delete a cloud and revoke its agent',
      ...needsSession,
      params: ById,
      response: { 204: noContent, ...problems(...account, 'cloud-in-use') },
    },
    handler: async (request, reply) => {
      await store.write(async (tx) => removeCloud(parts, tx, await findOwnCloud(tx, request, request.params.id)))
      return reply.code(204).send(null)
    },
  })

  app.post('/clouds/:id/orders', {
    bodyLimit: ORDER_BODY,
    onRequest: parts.guards.account('clusters:write'),
    schema: {
      tags,
      operationId: 'sendCloudOrder',
      summary: 'List, stop or delete the machines in your cloud; the coordinator only relays the signed order',
      ...needsAccount('clusters:write'),
      params: ById,
      body: SignedCloudOrder,
      response: {
        200: success(SealedConsole, 'Encrypted to the client that signed the order.'),
        ...problems(...account, 'agent-silent', 'too-large'),
      },
    },
    handler: async (request, reply) =>
      relayCloudOrder(
        parts,
        accountOf(request).accountId,
        await findOwnCloud(read, request, request.params.id),
        request.body,
        closedSignal(reply),
      ),
  })

  app.post('/clouds/:id/volume-orders', {
    bodyLimit: SMALL_BODY,
    onRequest: parts.guards.account('clusters:write'),
    schema: {
      tags,
      operationId: 'sendVolumeOrder',
      summary: 'Delete a volume in a cloud that you may use; the coordinator only relays the signed order',
      ...needsAccount('clusters:write'),
      params: ById,
      body: SignedCloudOrder,
      response: {
        200: success(SealedConsole, 'Encrypted to the client that signed the order.'),
        ...problems(...account, 'agent-silent', 'too-large'),
      },
    },
    handler: async (request, reply) => {
      const by = accountOf(request)
      const cloud = await findCloud(read, decideAccess(await readPerson(read, by), 'use'), request.params.id)
      return relayCloudOrder(parts, by.accountId, cloud, request.body, closedSignal(reply))
    },
  })

  app.post('/clouds/enroll', {
    bodyLimit: SMALL_BODY,
    onRequest: parts.guards.enrollment,
    schema: {
      tags,
      operationId: 'enrollCloudAgent',
      summary: 'Exchange an enrollment token for an agent token',
      ...needsEnrollment,
      body: Enrollment,
      response: {
        201: success(EnrolledAgent, 'The token is shown only once.'),
        ...problems('not-signed-in', 'agent-taken', 'mesh-off'),
      },
    },
    handler: async (request, reply) => {
      const { principal } = request
      if (principal?.kind !== 'enrollment') throw new Error('the route has no enrollment guard')
      const enrolled = await parts.store.write((tx) => enrollAgent(parts, tx, principal.cloud, request.body))
      return reply.code(201).header('cache-control', 'no-store').send(enrolled)
    },
  })

  app.post('/clouds/self/exchange', {
    bodyLimit: EXCHANGE_BODY,
    onRequest: parts.guards.cloudAgent,
    schema: {
      tags,
      operationId: 'exchangeCloudStatus',
      summary: 'Report cloud and machine status, and long-poll for deployments',
      ...needsCloudAgent,
      body: AgentExchange,
      response: {
        200: success(AgentExchangeResponse, 'Pending work; no deployments if the poll timed out.'),
        ...problems('not-signed-in', 'too-large', 'too-many-streams'),
      },
    },
    handler: (request, reply) => {
      const { principal } = request
      if (principal?.kind !== 'cloud') throw new Error('the route has no cloud agent guard')
      const reserve = (bytes: number) => parts.traffic.send(request, reply, bytes)
      const release = () => parts.traffic.release(request)
      return exchange(principal.cloud, request.body, { closed: closedSignal(reply), release, reserve })
    },
  })

  app.post('/clouds/self/console-requests/:id', {
    bodyLimit: CONSOLE_RESPONSE_BODY,
    onRequest: parts.guards.cloudAgent,
    schema: {
      tags,
      operationId: 'respondToConsoleRequest',
      summary: 'Respond to a console request',
      ...needsCloudAgent,
      params: Type.Pick(PendingConsoleRequest, ['id']),
      body: SealedConsole,
      response: { 204: noContent, ...problems('not-signed-in', 'not-found', 'too-large') },
    },
    handler: async (request, reply) => {
      const { principal } = request
      if (principal?.kind !== 'cloud') throw new Error('the route has no cloud agent guard')
      await parts.store.write((tx) => acceptConsoleResponse(tx, principal.cloud.id, request.params.id, request.body))
      return reply.code(204).send(null)
    },
  })
}

/** Returns a cloud that the caller owns. @throws {ApiError} not-found, whether it is missing or another user's */
export function findOwnCloud(read: Repositories, request: FastifyRequest, id: string): Promise<StoredCloud> {
  return findCloud(read, accessOf(accountOf(request).accountId), id)
}

async function findCloud(read: Repositories, access: Access, id: string): Promise<StoredCloud> {
  const cloud = await read.clouds.find(access, id)
  if (cloud === undefined) throw notFound()
  return cloud
}
