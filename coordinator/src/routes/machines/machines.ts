import { PageQuery, pageOf } from '@muster/protocol/wire/common.ts'
import { Machine, MachineChange, MachineId } from '@muster/protocol/wire/machines/machines.ts'
import { ExchangeResponse, MAX_EXCHANGED_CHARS, MachineExchange } from '@muster/protocol/wire/machines/orders.ts'
import type { FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { accessOf } from '../../access.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { closedSignal } from '../../http/closed-signal.ts'
import { notFound } from '../../http/errors/api-error.ts'
import { allowMatch, etagOf, requireMatch } from '../../http/etag.ts'
import { IfMatch, needsAccount, needsMachine, noContent, problems, success } from '../../http/route-schemas.ts'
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
const tags = ['machines']
const ById = Type.Object({ id: MachineId })
const account = ['not-signed-in', 'scope-missing', 'cross-site', 'not-found'] as const
const matched = ['precondition-required', 'precondition-failed'] as const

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

  app.get('/machines', {
    onRequest: parts.guards.account('machines:read'),
    schema: {
      tags,
      operationId: 'listMachines',
      summary: 'List machines',
      ...needsAccount('machines:read'),
      querystring: PageQuery,
      response: { 200: success(pageOf(Machine), 'Newest first.'), ...problems(...account, 'invalid-cursor') },
    },
    handler: async (request, reply) => {
      const by = accountOf(request)
      return parts.paginate(request, reply, {
        scope: ['machines', by.accountId],
        query: request.query,
        read: (page) => read.machines.list(accessOf(by.accountId), page),
        keyOf: (machine) => machine.id,
        present: (machines) => machines.map((machine) => presentMachine(machine, by.requestedAt)),
      })
    },
  })

  app.get('/machines/:id', {
    onRequest: parts.guards.account('machines:read'),
    schema: {
      tags,
      operationId: 'getMachine',
      summary: 'Get a machine',
      ...needsAccount('machines:read'),
      params: ById,
      response: { 200: success(Machine, 'With the ETag of its name.'), ...problems(...account) },
    },
    handler: async (request, reply) => {
      const machine = await findMachine(read, request, request.params.id)
      reply.header('etag', etagOf(machine.id, machine.revision))
      return presentMachine(machine, clock.now())
    },
  })

  app.patch('/machines/:id', {
    bodyLimit: SMALL_BODY,
    onRequest: parts.guards.account('machines:write'),
    schema: {
      tags,
      operationId: 'renameMachine',
      summary: 'Rename a machine',
      ...needsAccount('machines:write'),
      params: ById,
      headers: IfMatch,
      body: MachineChange,
      response: { 200: success(Machine, 'With its new ETag.'), ...problems(...account, ...matched) },
    },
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
      return presentMachine(machine, clock.now())
    },
  })

  app.delete('/machines/:id', {
    onRequest: parts.guards.account('machines:write'),
    schema: {
      tags,
      operationId: 'forgetMachine',
      summary: 'Forget a machine and revoke its token',
      ...needsAccount('machines:write'),
      params: ById,
      headers: IfMatch,
      response: { 204: noContent, ...problems(...account, 'precondition-failed') },
    },
    handler: async (request, reply) => {
      await store.write(async (tx) => {
        const found = await findMachine(tx, request, request.params.id)
        allowMatch(request, etagOf(found.id, found.revision))
        await forget(tx, found, accountOf(request).accountId)
      })
      return reply.code(204).send(null)
    },
  })

  app.delete('/machines/self', {
    onRequest: parts.guards.machine,
    schema: {
      tags,
      operationId: 'forgetOwnMachine',
      summary: 'Forget the calling machine and revoke its token',
      ...needsMachine,
      response: { 204: noContent, ...problems('not-signed-in') },
    },
    handler: async (request, reply) => {
      await store.write(async (tx) => {
        const machine = await tx.machines.byToken(callingMachine(request).tokenHash)
        if (machine !== undefined) await forget(tx, machine, machine.id)
      })
      return reply.code(204).send(null)
    },
  })

  app.post('/machines/self/exchange', {
    bodyLimit: EXCHANGE_BODY,
    onRequest: parts.guards.machine,
    schema: {
      tags,
      operationId: 'exchangeMachineStatus',
      summary: 'Report machine status and order responses, and long-poll for orders',
      ...needsMachine,
      body: MachineExchange,
      response: {
        200: success(ExchangeResponse, 'Pending work; empty if the poll timed out.'),
        ...problems('not-signed-in', 'too-large', 'too-many-streams'),
      },
    },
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
