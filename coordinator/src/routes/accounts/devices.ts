import { ACCOUNT_ENDPOINTS } from '@muster/protocol/api/endpoints/accounts.ts'
import { createDevices } from '../../accounts/devices.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { createRouter } from '../../http/router.ts'
import type { App, Parts } from '../../parts.ts'
import { wireTime } from '../../wire-time.ts'
import { sendNewSession, visitorOf } from './session-reply.ts'

const BODY_LIMIT = 4096

/** Registers the routes for device sign-in of CLIs, browsers and single commands. */
export function registerDeviceRoutes(app: App, parts: Parts): void {
  const devices = createDevices(parts)

  const route = createRouter(app, parts, 'device-authorizations')

  route(ACCOUNT_ENDPOINTS.startDevice, {
    bodyLimit: BODY_LIMIT,
    preValidation: async (request) => {
      request.body ??= { clientName: 'muster' }
    },
    response: 'Show the user code; poll with the device code.',
    handler: async (request) => {
      return await devices.begin(request.body.kind ?? 'program', request.body.clientName, request.ip)
    },
  })

  route(ACCOUNT_ENDPOINTS.deviceToken, {
    bodyLimit: BODY_LIMIT,
    response: 'Approved; the token is shown only once.',
    errors: ['authorization-pending', 'device-code-expired', 'too-many', 'account-suspended'],
    handler: (request) => devices.fetchToken(request.body.deviceCode),
  })

  route(ACCOUNT_ENDPOINTS.deviceSession, {
    bodyLimit: BODY_LIMIT,
    response: 'Signed in; the cookie is set.',
    errors: ['authorization-pending', 'device-code-expired', 'too-many', 'account-suspended'],
    handler: async (request, reply) => {
      const started = await devices.startSession(request.body.deviceCode, visitorOf(request))
      return sendNewSession(parts, request, reply, started)
    },
  })

  route(ACCOUNT_ENDPOINTS.pendingDevice, {
    response: 'Show this to the user before approval.',
    errors: ['device-code-expired'],
    handler: async (request) => {
      const { kind, clientName, requestedFrom, expiresAt } = await devices.pending(
        request.params.userCode,
        accountOf(request),
      )
      return { kind, clientName, requestedFrom, expiresAt: wireTime(expiresAt) }
    },
  })

  route(ACCOUNT_ENDPOINTS.approveDevice, {
    bodyLimit: BODY_LIMIT,
    errors: ['device-code-expired', 'confirmation-needed'],
    handler: async (request) => {
      await devices.approve(request.body.userCode, accountOf(request))
    },
  })
}
