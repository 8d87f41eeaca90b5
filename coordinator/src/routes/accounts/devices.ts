import {
  DeviceApproval,
  DeviceAuthorization,
  DeviceTokenRequest,
  IssuedToken,
  NewDeviceAuthorization,
  PendingDevice,
  Session,
} from '@muster/protocol/wire/accounts/accounts.ts'
import { Type } from 'typebox'
import { createDevices } from '../../accounts/devices.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { refuseCrossSite } from '../../http/auth/same-origin.ts'
import { needsSession, noContent, problems, success } from '../../http/route-schemas.ts'
import type { App, Parts } from '../../parts.ts'
import { wireTime } from '../../wire-time.ts'
import { sendNewSession, visitorOf } from './session-reply.ts'

const BODY_LIMIT = 4096
const tags = ['device-authorizations']

/** Registers the routes for device sign-in of CLIs, browsers and single commands. */
export function registerDeviceRoutes(app: App, parts: Parts): void {
  const devices = createDevices(parts)

  app.post('/device-authorizations', {
    bodyLimit: BODY_LIMIT,
    preValidation: async (request) => {
      request.body ??= { clientName: 'muster' }
    },
    schema: {
      tags,
      operationId: 'startDeviceAuthorization',
      summary: 'Start a device sign-in for a program, a browser or a single command',
      body: NewDeviceAuthorization,
      response: { 201: success(DeviceAuthorization, 'Show the user code; poll with the device code.'), ...problems() },
    },
    handler: async (request, reply) => {
      return reply
        .code(201)
        .send(await devices.begin(request.body.kind ?? 'program', request.body.clientName, request.ip))
    },
  })

  app.post('/device-authorizations/token', {
    bodyLimit: BODY_LIMIT,
    schema: {
      tags,
      operationId: 'redeemDeviceToken',
      summary: 'Fetch the token once approved',
      body: DeviceTokenRequest,
      response: {
        200: success(IssuedToken, 'Approved; the token is shown only once.'),
        ...problems('authorization-pending', 'device-code-expired', 'too-many', 'account-suspended'),
      },
    },
    handler: (request) => devices.fetchToken(request.body.deviceCode),
  })

  app.post('/device-authorizations/session', {
    bodyLimit: BODY_LIMIT,
    onRequest: async (request) => refuseCrossSite(request),
    schema: {
      tags,
      operationId: 'redeemDeviceSession',
      summary: 'Create the session of an approved browser or command',
      body: DeviceTokenRequest,
      response: {
        201: success(Session, 'Signed in; the cookie is set.'),
        ...problems('authorization-pending', 'device-code-expired', 'too-many', 'cross-site', 'account-suspended'),
      },
    },
    handler: async (request, reply) => {
      const started = await devices.startSession(request.body.deviceCode, visitorOf(request))
      return sendNewSession(parts, request, reply, started)
    },
  })

  app.get('/device-authorizations/:userCode', {
    onRequest: parts.guards.session,
    schema: {
      tags,
      operationId: 'getDeviceAuthorization',
      summary: 'Get the pending sign-in for a user code',
      ...needsSession,
      params: Type.Object({ userCode: Type.String({ maxLength: 40 }) }),
      response: {
        200: success(PendingDevice, 'Show this to the user before approval.'),
        ...problems('not-signed-in', 'scope-missing', 'device-code-expired'),
      },
    },
    handler: async (request) => {
      const { kind, clientName, requestedFrom, expiresAt } = await devices.pending(
        request.params.userCode,
        accountOf(request),
      )
      return { kind, clientName, requestedFrom, expiresAt: wireTime(expiresAt) }
    },
  })

  app.post('/device-authorizations/approve', {
    bodyLimit: BODY_LIMIT,
    onRequest: parts.guards.session,
    schema: {
      tags,
      operationId: 'approveDeviceAuthorization',
      summary: 'Approve a device sign-in',
      ...needsSession,
      body: DeviceApproval,
      response: {
        204: noContent,
        ...problems('not-signed-in', 'scope-missing', 'cross-site', 'device-code-expired', 'confirmation-needed'),
      },
    },
    handler: async (request, reply) => {
      await devices.approve(request.body.userCode, accountOf(request))
      return reply.code(204).send(null)
    },
  })
}
