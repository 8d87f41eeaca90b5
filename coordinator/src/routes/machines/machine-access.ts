import { AccountId } from '@muster/protocol/wire/accounts/accounts.ts'
import { MachineKeysChange } from '@muster/protocol/wire/accounts/keyring.ts'
import { AccessChange, NewMachineOwner, StoredAccess } from '@muster/protocol/wire/machines/machine-access.ts'
import { MachineId, PinRequest } from '@muster/protocol/wire/machines/machines.ts'
import { Type } from 'typebox'
import { accountOf } from '../../http/auth/guard.ts'
import { needsAccount, noContent, problems, success } from '../../http/route-schemas.ts'
import { changeAccess, declineAccess, readAccess, requestAccess } from '../../machines/guests.ts'
import { requestPin } from '../../machines/pin-requests.ts'
import { acceptMachineTransfer } from '../../machines/transfer.ts'
import { setMachineKeys } from '../../orders/keyring.ts'
import type { App, Parts } from '../../parts.ts'
import { findMachine } from './machines.ts'

const SMALL_BODY = 16_384
/** Body limit for the largest signed statement. */
const KEYS_BODY = 50_000
/** Body limit for the largest signed guest list. */
const ACCESS_BODY = 210_000
const tags = ['machines']
const ById = Type.Object({ id: MachineId })
const account = ['not-signed-in', 'scope-missing', 'cross-site', 'not-found', 'right-missing'] as const

/** Registers the routes for machines' keys, guest lists, PIN requests and ownership transfers. */
export function registerMachineAccessRoutes(app: App, parts: Parts): void {
  app.put('/machines/:id/keys', {
    bodyLimit: KEYS_BODY,
    onRequest: parts.guards.account('machines:write'),
    schema: {
      tags,
      operationId: 'setMachineKeys',
      summary: "Store a machine's keys for the owner's other clients",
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

  app.get('/machines/:id/access', {
    onRequest: parts.guards.account('machines:read'),
    schema: {
      tags,
      operationId: 'getMachineAccess',
      summary: 'List the guests who can apply contexts to a machine',
      ...needsAccount('machines:read'),
      params: ById,
      response: {
        200: success(StoredAccess, 'The users with access, and the signed list of their keys.'),
        ...problems(...account),
      },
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
      operationId: 'setMachineAccess',
      summary: 'Replace a machine’s signed list of guest keys',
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

  app.put('/machines/:id/access-request', {
    bodyLimit: SMALL_BODY,
    onRequest: parts.guards.account('machines:write'),
    schema: {
      tags,
      operationId: 'requestMachineAccess',
      summary: 'Request access to apply contexts to a machine',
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
      operationId: 'declineMachineAccess',
      summary: 'Decline an access request',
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

  app.put('/machines/:id/pin-request', {
    bodyLimit: SMALL_BODY,
    onRequest: parts.guards.account('machines:write'),
    schema: {
      tags,
      operationId: 'requestMachinePin',
      summary: 'Request that a machine show a PIN on its console',
      ...needsAccount('machines:write'),
      params: ById,
      response: {
        200: success(PinRequest, 'The result appears in the machine’s status.'),
        ...problems(...account, 'agent-outdated', 'slow-down'),
      },
    },
    handler: (request) =>
      parts.store.write(async (tx) =>
        requestPin(parts, tx, await findMachine(tx, request, request.params.id, 'manage')),
      ),
  })

  app.post('/machines/:id/owner', {
    bodyLimit: 2 * KEYS_BODY,
    onRequest: parts.guards.account('machines:write'),
    schema: {
      tags,
      operationId: 'acceptMachineTransfer',
      summary: 'Accept a signed ownership transfer of a machine',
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
        // A retry after a lost response.
        if (machine.ownerId !== by.accountId)
          await acceptMachineTransfer(parts, tx, machine, { by, input: request.body })
      })
      return reply.code(204).send(null)
    },
  })
}
