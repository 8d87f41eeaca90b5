import { AccessChange, CloudAccessQuery, StoredCloudAccess } from '@muster/protocol/wire/clusters/cloud-access.ts'
import { CloudId } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { Type } from 'typebox'
import { changeCloudAccess, findCloudUser, readCloudAccess } from '../../clouds/access.ts'
import { leaveSharedCloud } from '../../clouds/decline.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { needsAccount, noContent, problems, success } from '../../http/route-schemas.ts'
import type { App, Parts } from '../../parts.ts'
import { requireRight } from '../../sharing/require-right.ts'
import { findOwnCloud } from './clouds.ts'

/** Body limit for the largest signed access list. */
const ACCESS_BODY = 210_000
const tags = ['clouds']
const ById = Type.Object({ id: CloudId })
const account = ['not-signed-in', 'scope-missing', 'cross-site', 'not-found'] as const

/** Registers the routes for clouds' signed access lists. */
export function registerCloudAccessRoutes(app: App, parts: Parts): void {
  app.get('/clouds/:id/access', {
    onRequest: parts.guards.account('clusters:read'),
    schema: {
      tags,
      operationId: 'getCloudAccess',
      summary: 'Get a cloud’s access list, or look up a user by name',
      ...needsAccount('clusters:read'),
      params: ById,
      querystring: CloudAccessQuery,
      response: {
        200: success(StoredCloudAccess, 'The list as signed by the owner.'),
        ...problems(...account, 'unknown-person'),
      },
    },
    handler: async (request) => {
      const cloud = await findOwnCloud(parts.store.read, request, request.params.id)
      const { with: name } = request.query
      const found = name === undefined ? undefined : await findCloudUser(parts, accountOf(request), name)
      return { ...(await readCloudAccess(parts.store.read, cloud)), ...(found === undefined ? {} : { found }) }
    },
  })

  app.put('/clouds/:id/access', {
    bodyLimit: ACCESS_BODY,
    onRequest: parts.guards.account('clusters:write'),
    schema: {
      tags,
      operationId: 'setCloudAccess',
      summary: 'Replace a cloud’s access list',
      ...needsAccount('clusters:write'),
      params: ById,
      body: AccessChange,
      response: {
        204: noContent,
        ...problems(...account, 'keyring-changed', 'wrong-statement', 'too-large', 'quota-exceeded'),
      },
    },
    handler: async (request, reply) => {
      await parts.store.write(async (tx) => {
        await changeCloudAccess(parts, tx, await findOwnCloud(tx, request, request.params.id), request.body)
      })
      return reply.code(204).send(null)
    },
  })

  app.delete('/clouds/:id/share', {
    onRequest: parts.guards.account('clusters:write'),
    schema: {
      tags,
      operationId: 'leaveCloud',
      summary: 'Leave a cloud that is shared with you',
      ...needsAccount('clusters:write'),
      params: ById,
      response: { 204: noContent, ...problems(...account, 'cloud-in-use') },
    },
    handler: async (request, reply) => {
      const by = accountOf(request)
      await parts.store.write(async (tx) => {
        const cloud = await requireRight(tx, by, 'use', (access) => tx.clouds.find(access, request.params.id))
        await leaveSharedCloud(parts, tx, cloud, by)
      })
      return reply.code(204).send(null)
    },
  })
}
