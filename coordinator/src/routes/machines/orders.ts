import { ORDER_ENDPOINTS } from '@muster/protocol/api/endpoints/orders.ts'
import { MAX_SEALED_CHARS } from '@muster/protocol/wire/machines/orders.ts'
import { requireConfirmed, signOutOthers } from '../../accounts/sessions.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { closedSignal } from '../../http/closed-signal.ts'
import { createIdempotencyGuard } from '../../http/idempotency.ts'
import { createRouter } from '../../http/router.ts'
import { issueOrder, withdrawOrder } from '../../orders/issue.ts'
import { changeKeyring, readKeyring } from '../../orders/keyring.ts'
import { createResponseReader } from '../../orders/read-responses.ts'
import type { App, Parts } from '../../parts.ts'

/** Body limit for the largest order with its machine ids. */
const ORDER_BODY = MAX_SEALED_CHARS + 16_384
/** Body limit for a keyring with a welcome message. */
const KEYRING_BODY = 100_000

/** Registers the routes for sealed orders, their responses, and the keyring of clients that can sign them. */
export function registerOrderRoutes(app: App, parts: Parts): void {
  const { store } = parts
  const runIdempotent = createIdempotencyGuard(parts)
  const readResponses = createResponseReader(parts)

  const route = createRouter(app, parts, 'orders')

  route(ORDER_ENDPOINTS.send, {
    bodyLimit: ORDER_BODY,
    response: 'The order’s id, and when it expires if it is not delivered.',
    errors: ['request-in-flight', 'not-found', 'too-many-orders', 'machine-copied', 'too-large'],
    handler: async (request, reply) => {
      const by = accountOf(request)
      const issued = await runIdempotent(request, reply, by.accountId, (tx) => issueOrder(parts, tx, by, request.body))
      return issued
    },
  })

  route(ORDER_ENDPOINTS.withdraw, {
    errors: ['not-found'],
    handler: async (request) => {
      await parts.store.write((tx) => withdrawOrder(parts, tx, accountOf(request).accountId, request.params.id))
    },
  })

  route(ORDER_ENDPOINTS.responses, {
    response: 'The delivery state of the order, and the responses whose sequence number is greater than `after`.',
    errors: ['not-found', 'too-many-streams'],
    handler: async (request, reply) => {
      const { machine, after, waitMs, state } = request.query
      const signal = AbortSignal.any([closedSignal(reply), parts.stopping])
      const key = { orderId: request.params.id, machineId: machine, accountId: accountOf(request).accountId }
      const reserve = (bytes: number) => parts.traffic.prepare(request, reply, bytes)
      return readResponses({ ...key, after, waitMs, state, reserve }, signal)
    },
  })

  route(ORDER_ENDPOINTS.keyring, {
    response: 'Signed versions newer than `after`.',
    handler: (request) => {
      const { after, for: signingKey } = request.query
      return readKeyring(store.read, accountOf(request).accountId, { after, signingKey })
    },
  })

  route(ORDER_ENDPOINTS.changeKeyring, {
    bodyLimit: KEYRING_BODY,
    errors: ['keyring-changed', 'wrong-statement', 'too-large', 'confirmation-needed'],
    handler: async (request) => {
      const by = accountOf(request)
      await store.write(async (tx) => {
        if (request.body.isReset === true) await requireConfirmed(parts, tx.sessions, by)
        if (await changeKeyring(parts, tx, by.accountId, request.body)) await signOutOthers(parts, tx, by)
      })
    },
  })
}
