import { MachineKeysChange } from '@muster/protocol/wire/accounts/keyring.ts'
import { MachineId, PinRequest } from '@muster/protocol/wire/machines/machines.ts'
import { Type } from 'typebox'
import { needsAccount, noContent, problems, success } from '../../http/route-schemas.ts'
import { requestPin } from '../../machines/pin-requests.ts'
import { setMachineKeys } from '../../orders/keyring.ts'
import type { App, Parts } from '../../parts.ts'
import { findMachine } from './machines.ts'

/** Body limit for the largest signed statement. */
const KEYS_BODY = 50_000
const tags = ['machines']
const ById = Type.Object({ id: MachineId })
const account = ['not-signed-in', 'scope-missing', 'cross-site', 'not-found'] as const

/** Registers the routes for machines' keys and PIN requests. */
export function registerMachineKeyRoutes(app: App, parts: Parts): void {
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
        const machine = await findMachine(tx, request, request.params.id)
        await setMachineKeys(parts, tx, machine, request.body.statement)
      })
      return reply.code(204).send(null)
    },
  })

  app.put('/machines/:id/pin-request', {
    bodyLimit: 16_384,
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
      parts.store.write(async (tx) => requestPin(parts, tx, await findMachine(tx, request, request.params.id))),
  })
}
