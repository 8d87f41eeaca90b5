import { CloudAccessQuery, NewCloudOwner, StoredCloudAccess } from '@muster/protocol/wire/cloud-access.ts'
import { CloudId } from '@muster/protocol/wire/cloud-agents.ts'
import { AccessChange } from '@muster/protocol/wire/machine-access.ts'
import { Type } from 'typebox'
import { changeCloudAccess, findCloudUser, readCloudAccess } from '../clouds/access.ts'
import { declineCloudOffer, giveCloudBack } from '../clouds/decline.ts'
import { takeCloudOver } from '../clouds/take-over.ts'
import { accountOf } from '../http/guard.ts'
import { answer, needsAccount, noContent, problems } from '../http/replies.ts'
import type { App, Parts } from '../parts.ts'
import { requireRight } from '../sharing/require-right.ts'
import { findOwnCloud } from './clouds.ts'

/** A signed statement of the largest size. */
const ACCESS_BODY = 210_000
/** The same for the clients of an account. */
const KEYRING_BODY = 50_000
const tags = ['clouds']
const ById = Type.Object({ id: CloudId })
const account = ['not-signed-in', 'scope-missing', 'cross-site', 'not-found'] as const

/** Who may use clouds by the lists that their owners sign, and who takes them over. */
export function registerCloudAccessRoutes(app: App, parts: Parts): void {
  registerLists(app, parts)
  registerTakeOver(app, parts)
  registerDeclining(app, parts)
}

function registerLists(app: App, parts: Parts): void {
  app.get('/clouds/:id/access', {
    onRequest: parts.guards.account('clusters:read'),
    schema: {
      tags,
      summary: 'Read who may use a cloud beside its owner, and find whom a name stands for',
      ...needsAccount('clusters:read'),
      params: ById,
      querystring: CloudAccessQuery,
      response: {
        200: answer(StoredCloudAccess, 'As its owner has signed it.'),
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
      summary: 'Tell the agent of a cloud who may use it beside its owner',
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
}

function registerTakeOver(app: App, parts: Parts): void {
  app.post('/clouds/:id/owner', {
    bodyLimit: KEYRING_BODY,
    onRequest: parts.guards.account('clusters:write'),
    schema: {
      tags,
      summary: 'Become its owner, as its present one has offered and signed',
      ...needsAccount('clusters:write'),
      params: ById,
      body: NewCloudOwner,
      response: {
        204: noContent,
        ...problems(
          ...account,
          ...(['right-missing', 'wrong-statement', 'agent-outdated', 'cloud-in-use', 'cloud-name-taken'] as const),
          ...(['too-many', 'too-large'] as const),
        ),
      },
    },
    handler: async (request, reply) => {
      const by = accountOf(request)
      await parts.store.write(async (tx) => {
        const cloud = await requireRight(tx, by, 'own', (access) => tx.clouds.find(access, request.params.id))
        // Repeated, since the answer was lost.
        if (cloud.ownerId !== by.accountId) await takeCloudOver(parts, tx, cloud, { by, wish: request.body })
      })
      return reply.code(204).send(null)
    },
  })
}

function registerDeclining(app: App, parts: Parts): void {
  const onRequest = parts.guards.account('clusters:write')

  app.delete('/clouds/:id/owner', {
    onRequest,
    schema: {
      tags,
      summary: 'Decline to become its owner; whoever may use it still does',
      ...needsAccount('clusters:write'),
      params: ById,
      response: { 204: noContent, ...problems(...account, 'right-missing') },
    },
    handler: async (request, reply) => {
      const by = accountOf(request)
      await parts.store.write(async (tx) => {
        const cloud = await requireRight(tx, by, 'own', (access) => tx.clouds.find(access, request.params.id))
        await declineCloudOffer(parts, tx, cloud, by)
      })
      return reply.code(204).send(null)
    },
  })

  app.delete('/clouds/:id/share', {
    onRequest,
    schema: {
      tags,
      summary: 'Give back a cloud that somebody shares with you',
      ...needsAccount('clusters:write'),
      params: ById,
      response: { 204: noContent, ...problems(...account, 'cloud-in-use') },
    },
    handler: async (request, reply) => {
      const by = accountOf(request)
      await parts.store.write(async (tx) => {
        const cloud = await requireRight(tx, by, 'use', (access) => tx.clouds.find(access, request.params.id))
        await giveCloudBack(parts, tx, cloud, by)
      })
      return reply.code(204).send(null)
    },
  })
}
