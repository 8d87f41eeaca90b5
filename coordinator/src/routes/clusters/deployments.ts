import { CLUSTER_ENDPOINTS, LOG_ENTRIES } from '@muster/protocol/api/endpoints/clusters.ts'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import { MAX_DEFINITION_CHARS, MAX_DEPLOYMENT_CHARS } from '@muster/protocol/wire/clusters/signed-clusters.ts'
import { MAX_SEALED_CHARS } from '@muster/protocol/wire/machines/orders.ts'
import { relayConsoleRequest } from '../../clouds/console-requests.ts'
import { findAdministered } from '../../clusters/administrators.ts'
import { readDeployment } from '../../clusters/deployment/present.ts'
import { readSignedCluster, submitSignedChange } from '../../clusters/deployment/submit.ts'
import { writeOffClouds } from '../../clusters/deployment/write-off.ts'
import { readStatus } from '../../clusters/read-status.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { closedSignal } from '../../http/closed-signal.ts'
import { ApiError } from '../../http/errors/api-error.ts'
import { createRouter } from '../../http/router.ts'
import type { App, Parts } from '../../parts.ts'
import { findCluster } from './clusters.ts'

/** Body limit for the largest statements and context bundle that agents accept, and a document with its JSON escapes. */
const BODY_LIMIT = MAX_SEALED_CHARS + MAX_DEPLOYMENT_CHARS + MAX_DEFINITION_CHARS + 1_500_000
/** Body limit for a signed console request. */
const CONSOLE_REQUEST_BODY = 50_000

/** Registers the routes for clusters' signed statements, their deployments, logs and consoles. */
export function registerDeploymentRoutes(app: App, parts: Parts): void {
  const { store } = parts
  const { read } = parts.store

  const route = createRouter(app, parts, 'clusters')

  route(CLUSTER_ENDPOINTS.deployment, {
    response: 'The current state.',
    errors: ['not-found', 'not-deployed'],
    handler: async (request) => {
      const cluster = await findAdministered(read, accountOf(request), request.params.id)
      const deployment = await shown(parts, cluster.id)
      const status = await readStatus(parts, cluster, accountOf(request), deployment)
      if (status === undefined) throw new ApiError('not-found')
      return { ...deployment, status }
    },
  })

  route(CLUSTER_ENDPOINTS.log, {
    response: 'Entries numbered above `after` and below `before`, oldest first.',
    errors: ['not-found'],
    handler: async (request) => {
      const { id } = await findAdministered(read, accountOf(request), request.params.id)
      const { after, ...filter } = request.query
      return { items: [...(await read.clusterLog.after(id, after, LOG_ENTRIES, filter))] }
    },
  })

  route(CLUSTER_ENDPOINTS.console, {
    bodyLimit: CONSOLE_REQUEST_BODY,
    response: 'Encrypted to the client that signed the request.',
    errors: ['not-found', 'not-deployed', 'agent-silent', 'too-large'],
    handler: async (request, reply) => {
      const cluster = await findAdministered(parts.store.read, accountOf(request), request.params.id)
      const signal = AbortSignal.any([closedSignal(reply), parts.stopping])
      return relayConsoleRequest(parts, accountOf(request).accountId, cluster, request.body, signal)
    },
  })

  route(CLUSTER_ENDPOINTS.signed, {
    response: 'The client must verify the statements.',
    errors: ['not-found'],
    handler: async (request) =>
      readSignedCluster(parts, await findAdministered(read, accountOf(request), request.params.id)),
  })

  route(CLUSTER_ENDPOINTS.submit, {
    bodyLimit: BODY_LIMIT,
    errors: [
      'not-found',
      'mesh-off',
      'wrong-statement',
      'deployment-changed',
      'invalid-cluster',
      'invalid-deployment',
      'cloud-not-yours',
      'too-many',
      'quota-exceeded',
      'too-large',
    ],
    handler: async (request) => {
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
    },
  })

  route(CLUSTER_ENDPOINTS.writeOff, {
    response: 'The state is `ended` once no other cloud has machines.',
    errors: ['not-found', 'not-deployed', 'cluster-deployed'],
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
