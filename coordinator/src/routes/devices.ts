import {
  DeviceApproval,
  DeviceAuthorization,
  DeviceTokenRequest,
  IssuedToken,
  NewDeviceAuthorization,
  PendingDevice,
  Session,
} from '@muster/protocol/wire/accounts.ts'
import { Type } from 'typebox'
import { createDevices, type Devices } from '../accounts/devices.ts'
import { accountOf } from '../http/guard.ts'
import { answer, needsSession, noContent, problems } from '../http/replies.ts'
import { refuseCrossSite } from '../http/same-origin.ts'
import type { App, Parts } from '../parts.ts'
import { wireTime } from '../wire-time.ts'
import { sendNewSession, visitorOf } from './session-reply.ts'

const BODY_LIMIT = 4096
const tags = ['device-authorizations']

/** Sign-in of command lines, browsers and single commands by a code that is approved where its owner is signed in. */
export function registerDeviceRoutes(app: App, parts: Parts): void {
  const devices = createDevices(parts)
  registerBeginning(app, devices)
  registerBrowser(app, parts, devices)
  registerApproval(app, parts, devices)
}

function registerBeginning(app: App, devices: Devices): void {
  app.post('/device-authorizations', {
    bodyLimit: BODY_LIMIT,
    preValidation: async (request) => {
      request.body ??= { clientName: 'muster' }
    },
    schema: {
      tags,
      summary: 'Begin the sign-in of a program, a browser or one command',
      body: NewDeviceAuthorization,
      response: { 201: answer(DeviceAuthorization, 'Show the user code; poll with the device code.'), ...problems() },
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
      summary: 'Fetch the token once approved',
      body: DeviceTokenRequest,
      response: {
        200: answer(IssuedToken, 'Approved; the token is shown this once.'),
        ...problems('authorization-pending', 'device-code-expired', 'too-many'),
      },
    },
    handler: (request) => devices.fetchToken(request.body.deviceCode),
  })
}

function registerBrowser(app: App, parts: Parts, devices: Devices): void {
  app.post('/device-authorizations/session', {
    bodyLimit: BODY_LIMIT,
    onRequest: async (request) => refuseCrossSite(request),
    schema: {
      tags,
      summary: 'Sign a browser or a command in once approved',
      body: DeviceTokenRequest,
      response: {
        201: answer(Session, 'Signed in; the cookie is set.'),
        ...problems('authorization-pending', 'device-code-expired', 'too-many', 'cross-site'),
      },
    },
    handler: async (request, reply) => {
      const started = await devices.startSession(request.body.deviceCode, visitorOf(request))
      return sendNewSession(parts, request, reply, started)
    },
  })
}

function registerApproval(app: App, parts: Parts, devices: Devices): void {
  app.get('/device-authorizations/:userCode', {
    onRequest: parts.guards.session,
    schema: {
      tags,
      summary: 'Who asks with this code',
      ...needsSession,
      params: Type.Object({ userCode: Type.String({ maxLength: 40 }) }),
      response: {
        200: answer(PendingDevice, 'To be shown before approving.'),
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
      summary: 'Approve the sign-in of a program, a browser or one command',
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
