import { AccountId } from '@muster/protocol/wire/accounts.ts'
import { MachineKeysChange } from '@muster/protocol/wire/keyring.ts'
import { AccessChange, NewMachineOwner, StoredAccess } from '@muster/protocol/wire/machine-access.ts'
import { MachineId, PinRequest } from '@muster/protocol/wire/machines.ts'
import { Type } from 'typebox'
import { accountOf } from '../http/guard.ts'
import { answer, needsAccount, noContent, problems } from '../http/replies.ts'
import { changeAccess, declineAccess, readAccess, requestAccess } from '../machines/guests.ts'
import { requestPin } from '../machines/pin-requests.ts'
import { takeMachineOver } from '../machines/take-over.ts'
import { setMachineKeys } from '../orders/keyring.ts'
import type { App, Parts } from '../parts.ts'
import { findMachine } from './machines.ts'

const SMALL_BODY = 16_384
/** A signed statement of the largest size. */
const KEYS_BODY = 50_000
/** The same for the guests of a machine. */
const ACCESS_BODY = 210_000
const tags = ['machines']
const ById = Type.Object({ id: MachineId })
const account = ['not-signed-in', 'scope-missing', 'cross-site', 'not-found', 'right-missing'] as const

/** Whom machines obey, and by which keys they are known: for their owner, and for who becomes it. */
export function registerMachineAccessRoutes(app: App, parts: Parts): void {
  registerKeys(app, parts)
  registerAccess(app, parts)
  registerRequests(app, parts)
  registerPinRequests(app, parts)
  registerTakeOver(app, parts)
}

function registerKeys(app: App, parts: Parts): void {
  app.put('/machines/:id/keys', {
    bodyLimit: KEYS_BODY,
    onRequest: parts.guards.account('machines:write'),
    schema: {
      tags,
      summary: "Leave a machine's keys for the owner's other clients",
      ...needsAccount('machines:write'),
      params: ById,
      body: MachineKeysChange,
      response: { 204: noContent, ...problems(...account, 'wrong-statement', 'too-large') },
    },
    handler: async (request, reply) => {
      await parts.store.write(async (tx) => {
        const machine = await findMachine(tx, request, request.params.id, 'manage')
        await setMachineKeys(parts, tx, machine, request.body.statement)
      })
      return reply.code(204).send(null)
    },
  })
}

function registerAccess(app: App, parts: Parts): void {
  app.get('/machines/:id/access', {
    onRequest: parts.guards.account('machines:read'),
    schema: {
      tags,
      summary: 'Read who may apply contexts to a machine beside its owner',
      ...needsAccount('machines:read'),
      params: ById,
      response: { 200: answer(StoredAccess, 'By right, and by key.'), ...problems(...account) },
    },
    handler: async (request) => {
      const { read } = parts.store
      return readAccess(read, await findMachine(read, request, request.params.id, 'manage'), parts.clock.now())
    },
  })

  app.put('/machines/:id/access', {
    bodyLimit: ACCESS_BODY,
    onRequest: parts.guards.account('machines:write'),
    schema: {
      tags,
      summary: 'Tell a machine whose keys it obeys beside those of its owner',
      ...needsAccount('machines:write'),
      params: ById,
      body: AccessChange,
      response: {
        204: noContent,
        ...problems(...account, 'keyring-changed', 'wrong-statement', 'too-large', 'quota-exceeded'),
      },
    },
    handler: async (request, reply) => {
      await parts.store.write(async (tx) => {
        const machine = await findMachine(tx, request, request.params.id, 'manage')
        await changeAccess(parts, tx, machine, request.body)
      })
      return reply.code(204).send(null)
    },
  })
}

function registerRequests(app: App, parts: Parts): void {
  app.put('/machines/:id/access-request', {
    bodyLimit: SMALL_BODY,
    onRequest: parts.guards.account('machines:write'),
    schema: {
      tags,
      summary: 'Ask the owner of a machine to let you apply contexts there',
      ...needsAccount('machines:write'),
      params: ById,
      response: { 204: noContent, ...problems(...account, 'too-many', 'slow-down') },
    },
    handler: async (request, reply) => {
      await parts.store.write(async (tx) => {
        const machine = await findMachine(tx, request, request.params.id, 'use')
        await requestAccess(parts, tx, machine, accountOf(request).accountId)
      })
      return reply.code(204).send(null)
    },
  })

  app.delete('/machines/:id/access-requests/:accountId', {
    onRequest: parts.guards.account('machines:write'),
    schema: {
      tags,
      summary: 'Say no to somebody who wants to apply contexts to a machine',
      ...needsAccount('machines:write'),
      params: Type.Object({ id: MachineId, accountId: AccountId }),
      response: { 204: noContent, ...problems(...account) },
    },
    handler: async (request, reply) => {
      await parts.store.write(async (tx) => {
        const machine = await findMachine(tx, request, request.params.id, 'manage')
        await declineAccess(parts, tx, machine, request.params.accountId)
      })
      return reply.code(204).send(null)
    },
  })
}

function registerPinRequests(app: App, parts: Parts): void {
  app.put('/machines/:id/pin-request', {
    bodyLimit: SMALL_BODY,
    onRequest: parts.guards.account('machines:write'),
    schema: {
      tags,
      summary: 'Ask a machine to show a PIN on its console',
      ...needsAccount('machines:write'),
      params: ById,
      response: {
        200: answer(PinRequest, 'What became of it is in the status of the machine.'),
        ...problems(...account, 'agent-outdated', 'slow-down'),
      },
    },
    handler: (request) =>
      parts.store.write(async (tx) =>
        requestPin(parts, tx, await findMachine(tx, request, request.params.id, 'manage')),
      ),
  })
}

function registerTakeOver(app: App, parts: Parts): void {
  app.post('/machines/:id/owner', {
    bodyLimit: 2 * KEYS_BODY,
    onRequest: parts.guards.account('machines:write'),
    schema: {
      tags,
      summary: 'Become its owner, as its present one has offered and signed',
      ...needsAccount('machines:write'),
      params: ById,
      body: NewMachineOwner,
      response: {
        204: noContent,
        ...problems(...account, 'wrong-statement', 'agent-outdated', 'too-many', 'too-large'),
      },
    },
    handler: async (request, reply) => {
      const by = accountOf(request)
      await parts.store.write(async (tx) => {
        const machine = await findMachine(tx, request, request.params.id, 'own')
        // Repeated, since the answer was lost.
        if (machine.ownerId !== by.accountId) await takeMachineOver(parts, tx, machine, { by, wish: request.body })
      })
      return reply.code(204).send(null)
    },
  })
}
