import { MACHINE_ENDPOINTS } from '@muster/protocol/api/endpoints/machines.ts'
import { MAX_EXCHANGED_CHARS } from '@muster/protocol/wire/machines/orders.ts'
import type { FastifyRequest } from 'fastify'
import { accessOf } from '../../access.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { closedSignal } from '../../http/closed-signal.ts'
import { notFound } from '../../http/errors/api-error.ts'
import { allowMatch, etagOf, requireMatch } from '../../http/etag.ts'
import { createRouter } from '../../http/router.ts'
import { presentMachine } from '../../machines/present.ts'
import { createExchange } from '../../orders/exchange.ts'
import type { App, Parts } from '../../parts.ts'
import { emitResourceEvent } from '../../sharing/events.ts'
import type { StoredMachine } from '../../store/machines/machines.ts'
import type { Repositories } from '../../store/repositories.ts'
import type { Transaction } from '../../store/store.ts'
import { machineTopic } from '../../topics.ts'

const SMALL_BODY = 16_384
/** Body limit for the largest batch of order responses, plus the status. */
const EXCHANGE_BODY = MAX_EXCHANGED_CHARS + 32_768

/** Registers the routes for paired machines. */
export function registerMachineRoutes(app: App, parts: Parts): void {
  const { store, clock } = parts
  const { read } = parts.store
  const exchange = createExchange(parts)

  async function forget(tx: Transaction, machine: StoredMachine, actor: string): Promise<void> {
    await emitResourceEvent(tx, machine, {
      at: clock.now(),
      type: 'machine-forgotten',
      actor,
      data: { name: machine.name },
    })
    await tx.machines.remove(machine.id)
    tx.notify(machineTopic(machine.id))
  }

  const route = createRouter(app, parts, 'machines')

  route(MACHINE_ENDPOINTS.list, {
    response: 'Newest first.',
    errors: ['not-found', 'invalid-cursor'],
    handler: async (request, reply) => {
      const by = accountOf(request)
      const targets = await read.orders.rolloutTargets(by.accountId, by.requestedAt)
      return parts.paginate(request, reply, {
        scope: ['machines', by.accountId],
        query: request.query,
        read: (page) => read.machines.list(accessOf(by.accountId), page),
        keyOf: (machine) => machine.id,
        present: (machines) => machines.map((machine) => presentMachine(machine, by.requestedAt, targets)),
      })
    },
  })

  route(MACHINE_ENDPOINTS.get, {
    response: 'With the ETag of its name.',
    errors: ['not-found'],
    handler: async (request, reply) => {
      const machine = await findMachine(read, request, request.params.id)
      reply.header('etag', etagOf(machine.id, machine.revision))
      return presentMachine(machine, clock.now(), await read.orders.rolloutTargets(machine.ownerId, clock.now()))
    },
  })

  route(MACHINE_ENDPOINTS.change, {
    bodyLimit: SMALL_BODY,
    response: 'With its new ETag.',
    errors: ['not-found'],
    handler: async (request, reply) => {
      const machine = await store.write(async (tx) => {
        const found = await findMachine(tx, request, request.params.id)
        requireMatch(request, etagOf(found.id, found.revision))
        const renamed = { ...found, name: request.body.name.normalize('NFC'), revision: found.revision + 1 }
        await tx.machines.update(renamed)
        await emitResourceEvent(tx, found, {
          at: clock.now(),
          type: 'machine-renamed',
          actor: accountOf(request).accountId,
          data: { from: found.name, name: renamed.name },
        })
        return renamed
      })
      reply.header('etag', etagOf(machine.id, machine.revision))
      return presentMachine(machine, clock.now(), await read.orders.rolloutTargets(machine.ownerId, clock.now()))
    },
  })

  route(MACHINE_ENDPOINTS.forget, {
    errors: ['not-found'],
    handler: async (request) => {
      await store.write(async (tx) => {
        const found = await findMachine(tx, request, request.params.id)
        allowMatch(request, etagOf(found.id, found.revision))
        await forget(tx, found, accountOf(request).accountId)
      })
    },
  })

  route(MACHINE_ENDPOINTS.forgetSelf, {
    handler: async (request) => {
      await store.write(async (tx) => {
        const machine = await tx.machines.byToken(callingMachine(request).tokenHash)
        if (machine !== undefined) await forget(tx, machine, machine.id)
      })
    },
  })

  route(MACHINE_ENDPOINTS.exchange, {
    bodyLimit: EXCHANGE_BODY,
    response: 'Pending work; empty if the poll timed out.',
    errors: ['too-large', 'too-many-streams'],
    handler: (request, reply) => {
      const reserve = (bytes: number) => parts.traffic.send(request, reply, bytes)
      const release = () => parts.traffic.release(request)
      return exchange(callingMachine(request), request.body, { closed: closedSignal(reply), release, reserve })
    },
  })
}

function callingMachine({ principal }: FastifyRequest): StoredMachine {
  if (principal?.kind !== 'machine') throw new Error('the route has no machine guard')
  return principal.machine
}

/** Returns one of the caller's machines. @throws {ApiError} not-found */
export async function findMachine(read: Repositories, request: FastifyRequest, id: string): Promise<StoredMachine> {
  const machine = await read.machines.find(accessOf(accountOf(request).accountId), id)
  if (machine === undefined) throw notFound()
  return machine
}
