import { KeyringChange, KeyringQuery, StoredKeyring } from '@muster/protocol/wire/keyring.ts'
import {
  IssuedOrder,
  MAX_SEALED_CHARS,
  NewOrder,
  OrderId,
  OrderQuery,
  OrderView,
} from '@muster/protocol/wire/orders.ts'
import { Type } from 'typebox'
import { introduceClients } from '../clusters/deployment/introduce-clients.ts'
import { closedSignal } from '../http/closed.ts'
import { accountOf } from '../http/guard.ts'
import { createOnceByKey } from '../http/idempotency.ts'
import { answer, needsAccount, noContent, problems } from '../http/replies.ts'
import { issueOrder, withdrawOrder } from '../orders/issue.ts'
import { changeKeyring, readKeyring } from '../orders/keyring.ts'
import { createReadAnswers } from '../orders/read-answers.ts'
import type { App, Parts } from '../parts.ts'

/** The largest order with the ids of its machines. */
const ORDER_BODY = MAX_SEALED_CHARS + 16_384
/** A keyring with a welcome. */
const KEYRING_BODY = 100_000
const tags = ['orders']
const ById = Type.Object({ id: OrderId })
const IdempotencyKey = Type.Object({ 'idempotency-key': Type.Optional(Type.String({ maxLength: 200 })) })
const account = ['not-signed-in', 'scope-missing', 'cross-site'] as const
const keyed = ['idempotency-key-missing', 'idempotency-key-reused', 'request-in-flight'] as const

/** Sealed messages between an owner's clients and machines, and who may send them. */
export function registerOrderRoutes(app: App, parts: Parts): void {
  registerSending(app, parts)
  registerAnswers(app, parts)
  registerKeyring(app, parts)
}

function registerSending(app: App, parts: Parts): void {
  const onRequest = parts.guards.account('machines:write')
  const onceByKey = createOnceByKey(parts)

  app.post('/orders', {
    bodyLimit: ORDER_BODY,
    onRequest,
    schema: {
      tags,
      summary: 'Leave a sealed order for machines',
      ...needsAccount('machines:write'),
      headers: IdempotencyKey,
      body: NewOrder,
      response: {
        201: answer(IssuedOrder, 'Its id, and when it expires for machines that have not fetched it.'),
        ...problems(...account, ...keyed, 'not-found', 'too-many-orders', 'too-large'),
      },
    },
    handler: async (request, reply) => {
      const by = accountOf(request)
      const issued = await onceByKey(request, reply, by.accountId, (tx) => issueOrder(parts, tx, by, request.body))
      return reply.send(issued)
    },
  })

  app.delete('/orders/:id', {
    onRequest,
    schema: {
      tags,
      summary: 'Take an order back from machines that have not fetched it',
      ...needsAccount('machines:write'),
      params: ById,
      response: { 204: noContent, ...problems(...account, 'not-found') },
    },
    handler: async (request, reply) => {
      await parts.store.write((tx) => withdrawOrder(parts, tx, accountOf(request).accountId, request.params.id))
      return reply.code(204).send(null)
    },
  })
}

function registerAnswers(app: App, parts: Parts): void {
  const readAnswers = createReadAnswers(parts)

  app.get('/orders/:id', {
    onRequest: parts.guards.account('machines:read'),
    schema: {
      tags,
      summary: 'Read the sealed answers of a machine, waiting for them',
      ...needsAccount('machines:read'),
      params: ById,
      querystring: OrderQuery,
      response: {
        200: answer(OrderView, 'Answers above `after`, and how far the machine is.'),
        ...problems(...account, 'not-found', 'too-many-streams'),
      },
    },
    handler: async (request, reply) => {
      const { machine, after, waitMs, state } = request.query
      const signal = AbortSignal.any([closedSignal(reply), parts.stopping])
      const key = { orderId: request.params.id, machineId: machine, accountId: accountOf(request).accountId }
      const reserve = (bytes: number) => parts.traffic.prepare(request, reply, bytes)
      return readAnswers({ ...key, after, waitMs, state, reserve }, signal)
    },
  })
}

function registerKeyring(app: App, parts: Parts): void {
  const { store, clock, guards } = parts

  app.get('/keyring', {
    onRequest: guards.account('machines:read'),
    schema: {
      tags,
      summary: 'Read which clients may give orders',
      ...needsAccount('machines:read'),
      querystring: KeyringQuery,
      response: { 200: answer(StoredKeyring, 'Signed lists above `after`.'), ...problems(...account) },
    },
    handler: (request) => {
      const { after, for: signingKey } = request.query
      return readKeyring(store.read, accountOf(request).accountId, { after, signingKey, now: clock.now() })
    },
  })

  app.put('/keyring', {
    bodyLimit: KEYRING_BODY,
    onRequest: guards.account('machines:write'),
    schema: {
      tags,
      summary: 'Publish the next list of clients',
      ...needsAccount('machines:write'),
      body: KeyringChange,
      response: { 204: noContent, ...problems(...account, 'keyring-changed', 'wrong-statement', 'too-large') },
    },
    handler: async (request, reply) => {
      const { accountId } = accountOf(request)
      await store.write(async (tx) => {
        if (await changeKeyring(parts, tx, accountId, request.body)) await introduceClients(parts, tx, accountId)
      })
      return reply.code(204).send(null)
    },
  })
}
