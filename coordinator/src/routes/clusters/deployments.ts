import { DeploymentWithStatus } from '@muster/protocol/wire/clusters/cluster-status.ts'
import { ClusterId } from '@muster/protocol/wire/clusters/clusters.ts'
import { ConsoleRequest, SealedConsole } from '@muster/protocol/wire/clusters/consoles.ts'
import { ClusterLogEntry, Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import {
  MAX_DEFINITION_CHARS,
  MAX_DEPLOYMENT_CHARS,
  SignedCluster,
  SignedClusterChange,
} from '@muster/protocol/wire/clusters/signed-clusters.ts'
import { pageOf } from '@muster/protocol/wire/common.ts'
import { MAX_SEALED_CHARS } from '@muster/protocol/wire/machines/orders.ts'
import { Type } from 'typebox'
import { relayConsoleRequest } from '../../clouds/console-requests.ts'
import { findAdministered } from '../../clusters/administrators.ts'
import { readDeployment } from '../../clusters/deployment/present.ts'
import { readSignedCluster, submitSignedChange } from '../../clusters/deployment/submit.ts'
import { writeOffClouds } from '../../clusters/deployment/write-off.ts'
import { readStatus } from '../../clusters/read-status.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { closedSignal } from '../../http/closed-signal.ts'
import { ApiError } from '../../http/errors/api-error.ts'
import { needsAccount, noContent, problems, success } from '../../http/route-schemas.ts'
import { NO_NUL } from '../../http/validation/json-body.ts'
import type { App, Parts } from '../../parts.ts'
import { findCluster } from './clusters.ts'

/** Body limit for the largest statements and context bundle that agents accept, and a document with its JSON escapes. */
const BODY_LIMIT = MAX_SEALED_CHARS + MAX_DEPLOYMENT_CHARS + MAX_DEFINITION_CHARS + 1_500_000
/** Body limit for a signed console request. */
const CONSOLE_REQUEST_BODY = 50_000
/** Log entries per response; at most 2 MB with the longest details. */
const LOG_ENTRIES = 200
const tags = ['clusters']
const ById = Type.Object({ id: ClusterId })
const Forgotten = Type.Object({
  forget: Type.String({
    minLength: 1,
    maxLength: 4200,
    pattern: NO_NUL,
    description: 'Comma-separated names of clouds whose agents are permanently gone',
  }),
})
const LogQuery = Type.Object({
  last: Type.Optional(
    Type.Integer({ minimum: 1, maximum: LOG_ENTRIES, description: 'Returns only this many of the newest entries.' }),
  ),
  after: Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER, default: 0 }),
})
const account = ['not-signed-in', 'scope-missing', 'cross-site', 'not-found'] as const

/** Registers the routes for clusters' signed statements, their deployments, logs and consoles. */
export function registerDeploymentRoutes(app: App, parts: Parts): void {
  const { store } = parts
  const { read } = parts.store

  app.get('/clusters/:id/deployment', {
    onRequest: parts.guards.account('clusters:read'),
    schema: {
      tags,
      operationId: 'getDeployment',
      summary: 'Get a cluster’s deployment, as last reported by its agents',
      ...needsAccount('clusters:read'),
      params: ById,
      response: { 200: success(DeploymentWithStatus, 'The current state.'), ...problems(...account, 'not-deployed') },
    },
    handler: async (request) => {
      const cluster = await findAdministered(read, accountOf(request), request.params.id)
      const deployment = await shown(parts, cluster.id)
      const status = await readStatus(parts, cluster, accountOf(request), deployment)
      if (status === undefined) throw new ApiError('not-found')
      return { ...deployment, status }
    },
  })

  app.get('/clusters/:id/log', {
    onRequest: parts.guards.account('clusters:read'),
    schema: {
      tags,
      operationId: 'getClusterLog',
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
      const { id } = await findAdministered(read, accountOf(request), request.params.id)
      const { after, last } = request.query
      const start = last === undefined ? after : Math.max(after, (await read.clusterLog.lastNumber(id)) - last)
      return { items: [...(await read.clusterLog.after(id, start, LOG_ENTRIES))] }
    },
  })

  app.post('/clusters/:id/console', {
    bodyLimit: CONSOLE_REQUEST_BODY,
    // Console output can contain secrets, so read-only tokens are not enough.
    onRequest: parts.guards.account('clusters:write'),
    schema: {
      tags,
      operationId: 'requestConsoleOutput',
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
      const cluster = await findAdministered(parts.store.read, accountOf(request), request.params.id)
      const signal = AbortSignal.any([closedSignal(reply), parts.stopping])
      return relayConsoleRequest(parts, accountOf(request).accountId, cluster, request.body, signal)
    },
  })

  app.get('/clusters/:id/signed', {
    onRequest: parts.guards.account('clusters:read'),
    schema: {
      tags,
      operationId: 'getSignedCluster',
      summary: 'Get the signed definition and deployment that a cluster runs on',
      ...needsAccount('clusters:read'),
      params: ById,
      response: { 200: success(SignedCluster, 'The client must verify the statements.'), ...problems(...account) },
    },
    handler: async (request) =>
      readSignedCluster(parts, await findAdministered(read, accountOf(request), request.params.id)),
  })

  app.put('/clusters/:id/signed', {
    bodyLimit: BODY_LIMIT,
    onRequest: parts.guards.account('clusters:write'),
    schema: {
      tags,
      operationId: 'submitSignedCluster',
      summary: 'Submit a definition and a deployment that a client has signed',
      ...needsAccount('clusters:write'),
      params: ById,
      body: SignedClusterChange,
      response: {
        204: noContent,
        ...problems(
          ...account,
          ...(['mesh-off', 'wrong-statement', 'deployment-changed'] as const),
          ...(['invalid-cluster', 'invalid-deployment', 'cloud-not-yours'] as const),
          ...(['too-many', 'quota-exceeded', 'too-large'] as const),
        ),
      },
    },
    handler: async (request, reply) => {
      const { accountId } = accountOf(request)
      await store.write(async (tx) =>
        submitSignedChange(
          parts,
          tx,
          await findAdministered(tx, accountOf(request), request.params.id),
          request.body,
          accountId,
        ),
      )
      await parts.meshes?.refresh()
      return reply.code(204).send(null)
    },
  })

  app.delete('/clusters/:id/deployment', {
    onRequest: parts.guards.account('clusters:write'),
    schema: {
      tags,
      operationId: 'writeOffDeployment',
      summary: 'Stop waiting for cloud agents that are permanently gone; this deletes no machines',
      ...needsAccount('clusters:write'),
      params: ById,
      querystring: Forgotten,
      response: {
        200: success(Deployment, 'The state is `ended` once no other cloud has machines.'),
        ...problems(...account, 'not-deployed', 'cluster-deployed'),
      },
    },
    handler: async (request) => {
      const { id } = request.params
      const names = request.query.forget.split(',')
      await store.write(async (tx) => writeOffClouds(parts, tx, await findCluster(tx, request, id), names))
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
