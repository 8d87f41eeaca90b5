import { MACHINE_ENDPOINTS } from '@muster/protocol/api/endpoints/machines.ts'
import { createRouter } from '../../http/router.ts'
import { requestPin } from '../../machines/pin-requests.ts'
import { setMachineKeys } from '../../orders/keyring.ts'
import type { App, Parts } from '../../parts.ts'
import { findMachine } from './machines.ts'

/** Body limit for the largest signed statement. */
const KEYS_BODY = 50_000

/** Registers the routes for machines' keys and PIN requests. */
export function registerMachineKeyRoutes(app: App, parts: Parts): void {
  const route = createRouter(app, parts, 'machines')

  route(MACHINE_ENDPOINTS.setKeys, {
    bodyLimit: KEYS_BODY,
    errors: ['not-found', 'wrong-statement', 'too-large'],
    handler: async (request) => {
      await parts.store.write(async (tx) => {
        const machine = await findMachine(tx, request, request.params.id)
        await setMachineKeys(parts, tx, machine, request.body.statement)
      })
    },
  })

  route(MACHINE_ENDPOINTS.requestPin, {
    bodyLimit: 16_384,
    response: 'The result appears in the machine’s status.',
    errors: ['not-found', 'slow-down'],
    handler: (request) =>
      parts.store.write(async (tx) => requestPin(parts, tx, await findMachine(tx, request, request.params.id))),
  })
}
