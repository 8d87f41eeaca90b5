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
} from '@muster/protocol/wire/cloud-agents.ts'
import { PageQuery, pageOf } from '@muster/protocol/wire/common.ts'
import { PendingConsoleRequest, SealedConsole } from '@muster/protocol/wire/consoles.ts'
import type { FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { type Access, accessOf, decideAccess } from '../access.ts'
import { takeAgentAnswer } from '../clouds/ask-agent.ts'
import { changeCloud, createCloud, issueEnrollment, removeCloud } from '../clouds/change.ts'
import { enrollAgent } from '../clouds/enroll.ts'
import { createAgentExchange } from '../clouds/exchange.ts'
import { presentCloud, presentClouds } from '../clouds/present.ts'
import { ApiError, notFound } from '../http/api-error.ts'
import { closedSignal } from '../http/closed.ts'
import { accountOf } from '../http/guard.ts'
import { createOnceByKey } from '../http/idempotency.ts'
import { NO_NUL } from '../http/json-body.ts'
import {
  answer,
  needsAccount,
  needsCloudAgent,
  needsEnrollment,
  needsSession,
  noContent,
  problems,
} from '../http/replies.ts'
import type { App, Parts } from '../parts.ts'
import { readPerson } from '../sharing/person.ts'
import type { StoredCloud } from '../store/clouds.ts'
import type { Repositories } from '../store/repositories.ts'
import { wireTime } from '../wire-time.ts'

const SMALL_BODY = 16_384
/** A sealed console. */
const ANSWER_BODY = 310_000
/** The offer of a large public cloud, or the reports of ten thousand machines. */
const EXCHANGE_BODY = 5_000_000
const tags = ['clouds']
const ById = Type.Object({ id: CloudId })
const ListQuery = Type.Object({
  ...PageQuery.properties,
  name: Type.Optional(Type.String({ maxLength: 63, pattern: NO_NUL, description: 'Exactly this name' })),
})
const IdempotencyKey = Type.Object({ 'idempotency-key': Type.Optional(Type.String({ maxLength: 200 })) })
const account = ['not-signed-in', 'scope-missing', 'cross-site', 'not-found'] as const
const keyed = ['idempotency-key-missing', 'idempotency-key-reused', 'request-in-flight'] as const

/** Clouds of an account, and the agents that serve them. */
export function registerCloudRoutes(app: App, parts: Parts): void {
  registerReading(app, parts)
  registerMaking(app, parts)
  registerChanging(app, parts)
  registerAgents(app, parts)
}

function registerReading(app: App, parts: Parts): void {
  const onRequest = parts.guards.account('clusters:read')
  const { read } = parts.store

  app.get('/clouds', {
    onRequest,
    schema: {
      tags,
      summary: 'List the clouds, also those of others that are open to the account',
      ...needsAccount('clusters:read'),
      querystring: ListQuery,
      response: { 200: answer(pageOf(Cloud), 'Newest first.'), ...problems(...account, 'invalid-cursor') },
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
    onRequest,
    schema: {
      tags,
      summary: 'One cloud, and how its agent is',
      ...needsAccount('clusters:read'),
      params: ById,
      response: { 200: answer(Cloud, 'As it is now.'), ...problems(...account) },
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
    onRequest,
    schema: {
      tags,
      summary: 'What can be had in a cloud',
      ...needsAccount('clusters:read'),
      params: ById,
      response: { 200: answer(StoredCatalog, 'As its agent has told last.'), ...problems(...account, 'no-catalog') },
    },
    handler: async (request) => {
      const access = decideAccess(await readPerson(read, accountOf(request)), 'use')
      const { id } = await findCloud(read, access, request.params.id)
      const last = await read.clouds.catalog(id)
      if (last === undefined) throw new ApiError('no-catalog')
      return { catalog: last.catalog, reportedAt: wireTime(last.reportedAt) }
    },
  })
}

function registerMaking(app: App, parts: Parts): void {
  const onRequest = parts.guards.account('clusters:write')
  const onceByKey = createOnceByKey(parts)

  /** The right is given apart from the cloud, whose answer is stored for repetitions: a token must not be. */
  const enrollmentFor = (request: FastifyRequest, cloudId: string) =>
    parts.store.write(async (tx) => {
      const cloud = await findOwnCloud(tx, request, cloudId)
      return issueEnrollment(parts, tx, cloud)
    })

  app.post('/clouds', {
    bodyLimit: SMALL_BODY,
    onRequest,
    schema: {
      tags,
      summary: 'Make a cloud known, and get the right to enroll its agent',
      ...needsAccount('clusters:write'),
      headers: IdempotencyKey,
      body: NewCloud,
      response: {
        201: answer(EnrollmentToken, 'The only time that the token is shown; repeated, there is another one.'),
        ...problems(...account, ...keyed, 'cloud-name-taken', 'too-many'),
      },
    },
    handler: async (request, reply) => {
      const { accountId } = accountOf(request)
      const made = await onceByKey(request, reply, accountId, (tx) => createCloud(parts, tx, accountId, request.body))
      const { agent } = await findOwnCloud(parts.store.read, request, made.id)
      // Its agent has used the first answer: a repetition must not end it.
      if (agent !== null) throw new ApiError('cloud-name-taken')
      reply.header('cache-control', 'no-store')
      return reply.send(await enrollmentFor(request, made.id))
    },
  })

  app.post('/clouds/:id/token', {
    bodyLimit: SMALL_BODY,
    // Who has stolen a token would get all that is deployed there from then on.
    onRequest: parts.guards.session,
    schema: {
      tags,
      summary: 'Get a new right to enroll an agent; the one that was there is no longer believed',
      ...needsSession,
      params: ById,
      response: { 201: answer(EnrollmentToken, 'The only time that the token is shown.'), ...problems(...account) },
    },
    handler: async (request, reply) => {
      const issued = await enrollmentFor(request, request.params.id)
      return reply.code(201).header('cache-control', 'no-store').send(issued)
    },
  })
}

function registerChanging(app: App, parts: Parts): void {
  const onRequest = parts.guards.account('clusters:write')
  const { store, clock } = parts

  app.patch('/clouds/:id', {
    bodyLimit: SMALL_BODY,
    onRequest,
    schema: {
      tags,
      summary: 'Switch a cloud on or off',
      ...needsAccount('clusters:write'),
      params: ById,
      body: CloudChange,
      response: { 200: answer(Cloud, 'Its agent is told at once.'), ...problems(...account) },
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
    // With a token, another cloud could be added under its name, which definitions go by.
    onRequest: parts.guards.session,
    schema: {
      tags,
      summary: 'Forget a cloud; its agent is no longer believed',
      ...needsSession,
      params: ById,
      response: { 204: noContent, ...problems(...account, 'cloud-in-use') },
    },
    handler: async (request, reply) => {
      await store.write(async (tx) => removeCloud(parts, tx, await findOwnCloud(tx, request, request.params.id)))
      return reply.code(204).send(null)
    },
  })
}

/** What agents ask. */
function registerAgents(app: App, parts: Parts): void {
  const exchange = createAgentExchange(parts)

  app.post('/clouds/enroll', {
    bodyLimit: SMALL_BODY,
    onRequest: parts.guards.enrollment,
    schema: {
      tags,
      summary: 'An agent shows its right, once, and gets a token of its own',
      ...needsEnrollment,
      body: Enrollment,
      response: {
        201: answer(EnrolledAgent, 'The only time that the token is shown.'),
        ...problems('not-signed-in', 'agent-taken', 'mesh-off'),
      },
    },
    handler: async (request, reply) => {
      const { principal } = request
      if (principal?.kind !== 'enrollment') throw new Error('the route has no guard for enrollment')
      const enrolled = await parts.store.write((tx) => enrollAgent(parts, tx, principal.cloud, request.body))
      return reply.code(201).header('cache-control', 'no-store').send(enrolled)
    },
  })

  app.post('/clouds/self/exchange', {
    bodyLimit: EXCHANGE_BODY,
    onRequest: parts.guards.cloudAgent,
    schema: {
      tags,
      summary: 'An agent tells how its cloud and its machines are, and waits for deployments',
      ...needsCloudAgent,
      body: AgentExchange,
      response: {
        200: answer(AgentExchangeResponse, 'What there is to do; no deployments when the time is over.'),
        ...problems('not-signed-in', 'too-large', 'too-many-streams'),
      },
    },
    handler: (request, reply) => {
      const { principal } = request
      if (principal?.kind !== 'cloud') throw new Error('the route has no guard for agents of clouds')
      const reserve = (bytes: number) => parts.traffic.send(request, reply, bytes)
      const release = () => parts.traffic.release(request)
      return exchange(principal.cloud, request.body, { closed: closedSignal(reply), release, reserve })
    },
  })

  app.post('/clouds/self/console-requests/:id', {
    bodyLimit: ANSWER_BODY,
    onRequest: parts.guards.cloudAgent,
    schema: {
      tags,
      summary: 'An agent answers the question of a person',
      ...needsCloudAgent,
      params: Type.Pick(PendingConsoleRequest, ['id']),
      body: SealedConsole,
      response: { 204: noContent, ...problems('not-signed-in', 'not-found', 'too-large') },
    },
    handler: async (request, reply) => {
      const { principal } = request
      if (principal?.kind !== 'cloud') throw new Error('the route has no guard for agents of clouds')
      await parts.store.write((tx) => takeAgentAnswer(tx, principal.cloud.id, request.params.id, request.body))
      return reply.code(204).send(null)
    },
  })
}

/** A cloud of the caller. @throws {ApiError} not-found, alike for another's and for none */
export function findOwnCloud(read: Repositories, request: FastifyRequest, id: string): Promise<StoredCloud> {
  return findCloud(read, accessOf(accountOf(request).accountId), id)
}

async function findCloud(read: Repositories, access: Access, id: string): Promise<StoredCloud> {
  const cloud = await read.clouds.find(access, id)
  if (cloud === undefined) throw notFound()
  return cloud
}
