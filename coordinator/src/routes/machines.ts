import { PageQuery, pageOf } from '@muster/protocol/wire/common.ts'
import { Machine, MachineChange, MachineId } from '@muster/protocol/wire/machines.ts'
import { ExchangeResponse, MAX_EXCHANGED_CHARS, MachineExchange } from '@muster/protocol/wire/orders.ts'
import type { FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { accessOf, decideAccess, type Wanted } from '../access.ts'
import { notFound } from '../http/api-error.ts'
import { closedSignal } from '../http/closed.ts'
import { allowMatch, etagOf, requireMatch } from '../http/etag.ts'
import { accountOf } from '../http/guard.ts'
import { answer, needsAccount, needsMachine, noContent, problems } from '../http/replies.ts'
import { presentMachine, presentMachines } from '../machines/present.ts'
import { createExchange } from '../orders/exchange.ts'
import type { App, Parts } from '../parts.ts'
import { readPerson } from '../sharing/person.ts'
import { requireRight } from '../sharing/require-right.ts'
import { tellOfThing } from '../sharing/tell.ts'
import { WhoseQuery, whoseThings } from '../sharing/whose-things.ts'
import type { StoredMachine } from '../store/machines.ts'
import type { Repositories } from '../store/repositories.ts'
import { machineTopic } from '../topics.ts'

const SMALL_BODY = 16_384
/** As many answers as a machine may send at once, with its status and what is around them. */
const EXCHANGE_BODY = MAX_EXCHANGED_CHARS + 32_768
const tags = ['machines']
const ById = Type.Object({ id: MachineId })
const IfMatch = Type.Object({ 'if-match': Type.Optional(Type.String({ maxLength: 1000 })) })
const ListQuery = Type.Object({ ...PageQuery.properties, ...WhoseQuery.properties })
const account = ['not-signed-in', 'scope-missing', 'cross-site', 'not-found'] as const
/** Of those who may see it, but not change it. */
const foreign = ['right-missing'] as const
const matched = ['precondition-required', 'precondition-failed'] as const

/** Paired machines: their owner changes them, and others see those that are shared with them. */
export function registerMachineRoutes(app: App, parts: Parts): void {
  registerReading(app, parts)
  registerWriting(app, parts)
  registerSelf(app, parts)
}

function registerReading(app: App, parts: Parts): void {
  const onRequest = parts.guards.account('machines:read')
  const { read } = parts.store

  app.get('/machines', {
    onRequest,
    schema: {
      tags,
      summary: 'List the machines',
      ...needsAccount('machines:read'),
      querystring: ListQuery,
      response: { 200: answer(pageOf(Machine), 'Newest first.'), ...problems(...account, 'invalid-cursor') },
    },
    handler: async (request, reply) => {
      const by = accountOf(request)
      const { owner = '', isShared = false } = request.query
      const whose = whoseThings(request.query)
      const access =
        whose.from === undefined ? accessOf(by.accountId) : decideAccess(await readPerson(read, by), 'read')
      return parts.paginate(request, reply, {
        scope: ['machines', by.accountId, owner, String(isShared)],
        query: request.query,
        read: (page) => read.machines.list(access, whose, page),
        keyOf: (machine) => machine.id,
        present: (machines) => presentMachines(read, by, machines),
      })
    },
  })

  app.get('/machines/:id', {
    onRequest,
    schema: {
      tags,
      summary: 'One machine',
      ...needsAccount('machines:read'),
      params: ById,
      response: { 200: answer(Machine, 'With the ETag of its name.'), ...problems(...account) },
    },
    handler: async (request, reply) => {
      const machine = await findMachine(read, request, request.params.id, 'read')
      const [presented] = await presentMachines(read, accountOf(request), [machine])
      if (presented === undefined) throw notFound()
      reply.header('etag', etagOf(machine.id, machine.revision))
      return presented
    },
  })
}

function registerWriting(app: App, parts: Parts): void {
  const onRequest = parts.guards.account('machines:write')
  const { store, clock } = parts

  app.patch('/machines/:id', {
    bodyLimit: SMALL_BODY,
    onRequest,
    schema: {
      tags,
      summary: 'Rename a machine',
      ...needsAccount('machines:write'),
      params: ById,
      headers: IfMatch,
      body: MachineChange,
      response: { 200: answer(Machine, 'With its new ETag.'), ...problems(...account, ...foreign, ...matched) },
    },
    handler: async (request, reply) => {
      const machine = await store.write(async (tx) => {
        const found = await findMachine(tx, request, request.params.id, 'manage')
        requireMatch(request, etagOf(found.id, found.revision))
        const renamed = { ...found, name: request.body.name.normalize('NFC'), revision: found.revision + 1 }
        await tx.machines.update(renamed)
        await tellOfThing(tx, found, {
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
    onRequest,
    schema: {
      tags,
      summary: 'Forget a machine; its token is dead',
      ...needsAccount('machines:write'),
      params: ById,
      headers: IfMatch,
      response: { 204: noContent, ...problems(...account, ...foreign, 'precondition-failed') },
    },
    handler: async (request, reply) => {
      await store.write(async (tx) => {
        const found = await findMachine(tx, request, request.params.id, 'manage')
        allowMatch(request, etagOf(found.id, found.revision))
        // Before its shares end: those who see it are told.
        await tellOfThing(tx, found, {
          at: clock.now(),
          type: 'machine-forgotten',
          actor: accountOf(request).accountId,
          data: { name: found.name },
        })
        await tx.shares.endAll(found.id)
        await tx.machines.remove(found.id)
        tx.notify(machineTopic(found.id))
      })
      return reply.code(204).send(null)
    },
  })
}

/** What a machine asks with its own token. */
function registerSelf(app: App, parts: Parts): void {
  const onRequest = parts.guards.machine
  const exchange = createExchange(parts)

  app.post('/machines/self/exchange', {
    bodyLimit: EXCHANGE_BODY,
    onRequest,
    schema: {
      tags,
      summary: 'A machine tells how it is and what it answers, and waits for orders',
      ...needsMachine,
      body: MachineExchange,
      response: {
        200: answer(ExchangeResponse, 'What there is to do; empty when the time is over.'),
        ...problems('not-signed-in', 'too-large', 'too-many-streams'),
      },
    },
    handler: (request, reply) => {
      const reserve = (bytes: number) => parts.traffic.send(request, reply, bytes)
      const release = () => parts.traffic.release(request)
      return exchange(askingMachine(request), request.body, { closed: closedSignal(reply), release, reserve })
    },
  })
}

function askingMachine({ principal }: FastifyRequest): StoredMachine {
  if (principal?.kind !== 'machine') throw new Error('the route has no machine guard')
  return principal.machine
}

/** A machine with which the caller may do so much. @throws {ApiError} not-found, right-missing */
export function findMachine(
  read: Repositories,
  request: FastifyRequest,
  id: string,
  wanted: Wanted,
): Promise<StoredMachine> {
  return requireRight(read, accountOf(request), wanted, (access) => read.machines.find(access, id))
}
