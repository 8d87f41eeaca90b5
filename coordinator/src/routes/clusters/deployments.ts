import { DeploymentWithStatus } from '@muster/protocol/wire/clusters/cluster-status.ts'
import { ClusterId } from '@muster/protocol/wire/clusters/clusters.ts'
import { ConsoleRequest, SealedConsole } from '@muster/protocol/wire/clusters/consoles.ts'
import {
  ClusterLogEntry,
  Deployment,
  DeploymentChange,
  MAX_DEPLOYMENT_CHARS,
  NewDeployment,
} from '@muster/protocol/wire/clusters/deployments.ts'
import { pageOf } from '@muster/protocol/wire/common.ts'
import { MAX_SEALED_CHARS } from '@muster/protocol/wire/machines/orders.ts'
import { Type } from 'typebox'
import { relayConsoleRequest } from '../../clouds/console-requests.ts'
import { changeDeployment } from '../../clusters/deployment/change.ts'
import { deployCluster } from '../../clusters/deployment/deploy.ts'
import { readDeployment } from '../../clusters/deployment/present.ts'
import { undeployCluster } from '../../clusters/deployment/undeploy.ts'
import { readStatus } from '../../clusters/read-status.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { closedSignal } from '../../http/closed-signal.ts'
import { ApiError } from '../../http/errors/api-error.ts'
import { needsAccount, problems, success } from '../../http/route-schemas.ts'
import { NO_NUL } from '../../http/validation/json-body.ts'
import type { App, Parts } from '../../parts.ts'
import { findCluster } from './clusters.ts'

/** Body limit for the largest context bundle plus the largest deployment that agents accept. */
const BODY_LIMIT = MAX_SEALED_CHARS + MAX_DEPLOYMENT_CHARS
/** Body limit for a signed console request. */
const CONSOLE_REQUEST_BODY = 50_000
/** Log entries per response; at most 2 MB with the longest details. */
const LOG_ENTRIES = 200
const tags = ['clusters']
const ById = Type.Object({ id: ClusterId })
const Forgotten = Type.Object({
  forget: Type.Optional(
    Type.String({
      maxLength: 4200,
      pattern: NO_NUL,
      description: 'Comma-separated names of clouds whose agents are permanently gone',
    }),
  ),
})
const LogQuery = Type.Object({
  after: Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER, default: 0 }),
})
const account = ['not-signed-in', 'scope-missing', 'cross-site', 'not-found'] as const
const signed = ['mesh-off', 'key-changed'] as const

/** Registers the routes for deploying, changing and undeploying clusters, and for their logs and consoles. */
export function registerDeploymentRoutes(app: App, parts: Parts): void {
  const { store } = parts
  const { read } = parts.store

  app.get('/clusters/:id/deployment', {
    onRequest: parts.guards.account('clusters:read'),
    schema: {
      tags,
      summary: 'Get a cluster’s deployment, as last reported by its agents',
      ...needsAccount('clusters:read'),
      params: ById,
      response: { 200: success(DeploymentWithStatus, 'The current state.'), ...problems(...account, 'not-deployed') },
    },
    handler: async (request) => {
      const cluster = await findCluster(read, request, request.params.id)
      const deployment = await shown(parts, cluster.id)
      const status = await readStatus(parts, cluster, deployment)
      if (status === undefined) throw new ApiError('not-found')
      return { ...deployment, status }
    },
  })

  app.get('/clusters/:id/log', {
    onRequest: parts.guards.account('clusters:read'),
    schema: {
      tags,
      summary: 'Get the events that agents reported for a cluster',
      ...needsAccount('clusters:read'),
      params: ById,
      querystring: LogQuery,
      response: {
        200: success(pageOf(ClusterLogEntry), 'Entries numbered above `after`, oldest first.'),
        ...problems(...account),
      },
    },
    handler: async (request) => {
      const { id } = await findCluster(read, request, request.params.id)
      return { items: [...(await read.clusterLog.after(id, request.query.after, LOG_ENTRIES))] }
    },
  })

  app.post('/clusters/:id/console', {
    bodyLimit: CONSOLE_REQUEST_BODY,
    // Console output can contain secrets, so read-only tokens are not enough.
    onRequest: parts.guards.account('clusters:write'),
    schema: {
      tags,
      summary: 'Request a machine’s console output from its cloud agent; the coordinator only relays the messages',
      ...needsAccount('clusters:write'),
      params: ById,
      body: ConsoleRequest,
      response: {
        200: success(SealedConsole, 'Encrypted to the client that signed the request.'),
        ...problems(...account, 'not-deployed', 'agent-silent', 'too-large'),
      },
    },
    handler: async (request, reply) => {
      const cluster = await findCluster(parts.store.read, request, request.params.id)
      const signal = AbortSignal.any([closedSignal(reply), parts.stopping])
      return relayConsoleRequest(parts, accountOf(request).accountId, cluster, request.body, signal)
    },
  })

  app.put('/clusters/:id/deployment', {
    bodyLimit: BODY_LIMIT,
    onRequest: parts.guards.account('clusters:write'),
    schema: {
      tags,
      summary: 'Deploy a cluster with a machine count for each service and cloud',
      ...needsAccount('clusters:write'),
      params: ById,
      body: NewDeployment,
      response: {
        200: success(Deployment, 'The agents are notified immediately.'),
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

  app.patch('/clusters/:id/deployment', {
    bodyLimit: MAX_DEPLOYMENT_CHARS,
    onRequest: parts.guards.account('clusters:write'),
    schema: {
      tags,
      summary: 'Drain, move or replace machines, or pause the cluster',
      ...needsAccount('clusters:write'),
      params: ById,
      body: DeploymentChange,
      response: {
        200: success(Deployment, 'The agents are notified immediately. Machines that no longer exist are omitted.'),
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

  app.delete('/clusters/:id/deployment', {
    onRequest: parts.guards.account('clusters:write'),
    schema: {
      tags,
      summary: 'Delete all machines of a cluster',
      ...needsAccount('clusters:write'),
      params: ById,
      querystring: Forgotten,
      response: {
        200: success(Deployment, 'Deletion is complete when the state is `ended`.'),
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
