import { KeyringChange, KeyringQuery, StoredKeyring } from '@muster/protocol/wire/accounts/keyring.ts'
import {
  IssuedOrder,
  MAX_SEALED_CHARS,
  NewOrder,
  OrderId,
  OrderQuery,
  OrderView,
} from '@muster/protocol/wire/machines/orders.ts'
import { Type } from 'typebox'
import { requireConfirmed } from '../../accounts/sessions.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { closedSignal } from '../../http/closed-signal.ts'
import { createIdempotencyGuard } from '../../http/idempotency.ts'
import { IdempotencyKey, needsAccount, noContent, problems, success } from '../../http/route-schemas.ts'
import { issueOrder, withdrawOrder } from '../../orders/issue.ts'
import { changeKeyring, readKeyring } from '../../orders/keyring.ts'
import { createResponseReader } from '../../orders/read-responses.ts'
import type { App, Parts } from '../../parts.ts'

/** Body limit for the largest order with its machine ids. */
const ORDER_BODY = MAX_SEALED_CHARS + 16_384
/** Body limit for a keyring with a welcome message. */
const KEYRING_BODY = 100_000
const tags = ['orders']
const ById = Type.Object({ id: OrderId })
const account = ['not-signed-in', 'scope-missing', 'cross-site'] as const
const keyed = ['idempotency-key-missing', 'idempotency-key-reused', 'request-in-flight'] as const

/** Registers the routes for sealed orders, their responses, and the keyring of clients that can sign them. */
export function registerOrderRoutes(app: App, parts: Parts): void {
  const { store, clock, guards } = parts
  const runIdempotent = createIdempotencyGuard(parts)
  const readResponses = createResponseReader(parts)

  app.post('/orders', {
    bodyLimit: ORDER_BODY,
    onRequest: parts.guards.account('machines:write'),
    schema: {
      tags,
      operationId: 'createOrder',
      summary: 'Send a sealed order to machines',
      ...needsAccount('machines:write'),
      headers: IdempotencyKey,
      body: NewOrder,
      response: {
        201: success(IssuedOrder, 'The order’s id, and when it expires if it is not delivered.'),
        ...problems(...account, ...keyed, 'not-found', 'too-many-orders', 'too-large'),
      },
    },
    handler: async (request, reply) => {
      const by = accountOf(request)
      const issued = await runIdempotent(request, reply, by.accountId, (tx) => issueOrder(parts, tx, by, request.body))
      return reply.send(issued)
    },
  })

  app.delete('/orders/:id', {
    onRequest: parts.guards.account('machines:write'),
    schema: {
      tags,
      operationId: 'cancelOrder',
      summary: 'Cancel an order for machines that have not fetched it',
      ...needsAccount('machines:write'),
      params: ById,
      response: { 204: noContent, ...problems(...account, 'not-found') },
    },
    handler: async (request, reply) => {
      await parts.store.write((tx) => withdrawOrder(parts, tx, accountOf(request).accountId, request.params.id))
      return reply.code(204).send(null)
    },
  })

  app.get('/orders/:id', {
    onRequest: parts.guards.account('machines:read'),
    schema: {
      tags,
      operationId: 'pollOrder',
      summary: 'Long-poll for a machine’s sealed responses',
      ...needsAccount('machines:read'),
      params: ById,
      querystring: OrderQuery,
      response: {
        200: success(
          OrderView,
          'The delivery state of the order, and the responses whose sequence number is greater than `after`.',
        ),
        ...problems(...account, 'not-found', 'too-many-streams'),
      },
    },
    handler: async (request, reply) => {
      const { machine, after, waitMs, state } = request.query
      const signal = AbortSignal.any([closedSignal(reply), parts.stopping])
      const key = { orderId: request.params.id, machineId: machine, accountId: accountOf(request).accountId }
      const reserve = (bytes: number) => parts.traffic.prepare(request, reply, bytes)
      return readResponses({ ...key, after, waitMs, state, reserve }, signal)
    },
  })

  app.get('/keyring', {
    onRequest: guards.account('machines:read', 'clusters:read'),
    schema: {
      tags,
      operationId: 'getKeyring',
      summary: 'Get the keyring: the clients that can sign orders',
      ...needsAccount('machines:read', 'clusters:read'),
      querystring: KeyringQuery,
      response: { 200: success(StoredKeyring, 'Signed versions newer than `after`.'), ...problems(...account) },
    },
    handler: (request) => {
      const { after, for: signingKey } = request.query
      return readKeyring(store.read, accountOf(request).accountId, { after, signingKey, now: clock.now() })
    },
  })

  app.put('/keyring', {
    bodyLimit: KEYRING_BODY,
    onRequest: guards.account('machines:write', 'clusters:write'),
    schema: {
      tags,
      operationId: 'setKeyring',
      summary: 'Save the next version of the keyring',
      ...needsAccount('machines:write', 'clusters:write'),
      body: KeyringChange,
      response: {
        204: noContent,
        ...problems(...account, 'keyring-changed', 'wrong-statement', 'too-large', 'confirmation-needed'),
      },
    },
    handler: async (request, reply) => {
      const by = accountOf(request)
      await store.write(async (tx) => {
        if (request.body.isReset === true) await requireConfirmed(parts, tx.sessions, by)
        await changeKeyring(parts, tx, by.accountId, request.body)
      })
      return reply.code(204).send(null)
    },
  })
}
