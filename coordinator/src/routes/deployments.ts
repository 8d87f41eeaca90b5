import { ClusterId } from '@muster/protocol/wire/clusters.ts'
import { pageOf } from '@muster/protocol/wire/common.ts'
import { ConsoleRequest, SealedConsole } from '@muster/protocol/wire/consoles.ts'
import {
  ClusterLogEntry,
  Deployment,
  DeploymentChange,
  MAX_DEPLOYMENT_CHARS,
  NewDeployment,
} from '@muster/protocol/wire/deployments.ts'
import { MAX_SEALED_CHARS } from '@muster/protocol/wire/orders.ts'
import { Type } from 'typebox'
import { askAgent } from '../clouds/ask-agent.ts'
import { changeDeployment } from '../clusters/deployment/change.ts'
import { deployCluster } from '../clusters/deployment/deploy.ts'
import { readDeployment } from '../clusters/deployment/present.ts'
import { undeployCluster } from '../clusters/deployment/undeploy.ts'
import { ApiError } from '../http/api-error.ts'
import { closedSignal } from '../http/closed.ts'
import { accountOf } from '../http/guard.ts'
import { NO_NUL } from '../http/json-body.ts'
import { answer, needsAccount, problems } from '../http/replies.ts'
import type { App, Parts } from '../parts.ts'
import { findCluster } from './clusters.ts'

/** A parcel with as many machines as agents take. */
const BODY_LIMIT = MAX_SEALED_CHARS + MAX_DEPLOYMENT_CHARS
/** A signed question. */
const QUESTION_BODY = 50_000
/** Entries of one answer; with the longest details they have 2 MB. */
const LOG_ENTRIES = 200
const tags = ['clusters']
const ById = Type.Object({ id: ClusterId })
const Forgotten = Type.Object({
  forget: Type.Optional(
    Type.String({
      maxLength: 4200,
      pattern: NO_NUL,
      description: 'Names of clouds whose agents never come back, with commas',
    }),
  ),
})
const LogQuery = Type.Object({
  after: Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER, default: 0 }),
})
const account = ['not-signed-in', 'scope-missing', 'cross-site', 'not-found'] as const
const signed = ['mesh-off', 'key-changed'] as const

/** How many machines clusters have in which clouds, and what becomes of them. */
export function registerDeploymentRoutes(app: App, parts: Parts): void {
  registerReading(app, parts)
  registerConsole(app, parts)
  registerChanging(app, parts)
  registerRevising(app, parts)
  registerEnding(app, parts)
}

function registerReading(app: App, parts: Parts): void {
  const onRequest = parts.guards.account('clusters:read')
  const { read } = parts.store

  app.get('/clusters/:id/deployment', {
    onRequest,
    schema: {
      tags,
      summary: 'What a cluster has in each cloud, as the agents have told it last',
      ...needsAccount('clusters:read'),
      params: ById,
      response: { 200: answer(Deployment, 'As it is now.'), ...problems(...account, 'not-deployed') },
    },
    handler: async (request) => {
      const { id } = await findCluster(read, request, request.params.id)
      return shown(parts, id)
    },
  })

  app.get('/clusters/:id/log', {
    onRequest,
    schema: {
      tags,
      summary: 'What agents have told of a cluster',
      ...needsAccount('clusters:read'),
      params: ById,
      querystring: LogQuery,
      response: {
        200: answer(pageOf(ClusterLogEntry), 'The first entries above `after`, oldest first.'),
        ...problems(...account),
      },
    },
    handler: async (request) => {
      const { id } = await findCluster(read, request, request.params.id)
      return { items: [...(await read.clusterLog.after(id, request.query.after, LOG_ENTRIES))] }
    },
  })
}

/** What only the agents of its clouds know. */
function registerConsole(app: App, parts: Parts): void {
  app.post('/clusters/:id/console', {
    bodyLimit: QUESTION_BODY,
    // It may show secrets: not for those who may only look.
    onRequest: parts.guards.account('clusters:write'),
    schema: {
      tags,
      summary:
        'Ask the agent of a cloud for the console of a machine; the coordinator reads neither question nor answer',
      ...needsAccount('clusters:write'),
      params: ById,
      body: ConsoleRequest,
      response: {
        200: answer(SealedConsole, 'For the client that has signed the question.'),
        ...problems(...account, 'not-deployed', 'agent-silent', 'too-large'),
      },
    },
    handler: async (request, reply) => {
      const cluster = await findCluster(parts.store.read, request, request.params.id)
      const signal = AbortSignal.any([closedSignal(reply), parts.stopping])
      return askAgent(parts, accountOf(request).accountId, cluster, request.body, signal)
    },
  })
}

function registerChanging(app: App, parts: Parts): void {
  const onRequest = parts.guards.account('clusters:write')
  const { store } = parts

  app.put('/clusters/:id/deployment', {
    bodyLimit: BODY_LIMIT,
    onRequest,
    schema: {
      tags,
      summary: 'Say how many machines a cluster has in each cloud',
      ...needsAccount('clusters:write'),
      params: ById,
      body: NewDeployment,
      response: {
        200: answer(Deployment, 'Its agents are told at once.'),
        ...problems(
          ...account,
          ...signed,
          ...(['deployment-changed', 'invalid-deployment', 'cloud-not-yours'] as const),
          ...(['too-many', 'quota-exceeded', 'too-large'] as const),
        ),
      },
    },
    handler: async (request) => {
      const { id } = request.params
      await store.write(async (tx) => deployCluster(parts, tx, await findCluster(tx, request, id), request.body))
      await parts.meshes?.refresh()
      return shown(parts, id)
    },
  })
}

function registerRevising(app: App, parts: Parts): void {
  app.patch('/clusters/:id/deployment', {
    bodyLimit: MAX_DEPLOYMENT_CHARS,
    onRequest: parts.guards.account('clusters:write'),
    schema: {
      tags,
      summary: 'Say which machines take no new work, or start none at all',
      ...needsAccount('clusters:write'),
      params: ById,
      body: DeploymentChange,
      response: {
        200: answer(Deployment, 'Its agents are told at once. Machines that are gone are left out.'),
        ...problems(...account, ...signed, 'not-deployed', 'deployment-changed', 'invalid-deployment', 'too-large'),
      },
    },
    handler: async (request) => {
      const { id } = request.params
      await parts.store.write(async (tx) =>
        changeDeployment(parts, tx, await findCluster(tx, request, id), request.body),
      )
      return shown(parts, id)
    },
  })
}

function registerEnding(app: App, parts: Parts): void {
  const onRequest = parts.guards.account('clusters:write')
  const { store } = parts

  app.delete('/clusters/:id/deployment', {
    onRequest,
    schema: {
      tags,
      summary: 'End all machines of a cluster',
      ...needsAccount('clusters:write'),
      params: ById,
      querystring: Forgotten,
      response: {
        200: answer(Deployment, 'It has ended when its state says so.'),
        ...problems(...account, ...signed, 'not-deployed'),
      },
    },
    handler: async (request) => {
      const { id } = request.params
      const forgotten = (request.query.forget ?? '').split(',').filter((name) => name !== '')
      await store.write(async (tx) => undeployCluster(parts, tx, await findCluster(tx, request, id), forgotten))
      return shown(parts, id)
    },
  })
}

/** @throws {ApiError} not-deployed */
async function shown({ store, clock }: Parts, clusterId: string): Promise<Deployment> {
  const deployment = await readDeployment(store.read, clusterId, clock.now())
  if (deployment === undefined) throw new ApiError('not-deployed')
  return deployment
}
