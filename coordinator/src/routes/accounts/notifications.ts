import {
  AddedNotificationChannel,
  ChannelConfirmation,
  ChannelId,
  NewNotificationChannel,
  NotificationChannel,
  NotificationChannels,
} from '@muster/protocol/wire/accounts/notifications.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { Type } from 'typebox'
import { accountOf } from '../../http/auth/guard.ts'
import { needsAccount, noContent, problems, success } from '../../http/route-schemas.ts'
import { addChannel, confirmChannel, presentChannel, removeChannel, testChannel } from '../../notifier/channels.ts'
import type { App, Parts } from '../../parts.ts'

const tags = ['notifications']
const params = Type.Object({ id: ChannelId })
const account = ['not-signed-in', 'scope-missing', 'cross-site'] as const

/** Registers the routes for notification channels. */
export function registerNotificationRoutes(app: App, parts: Parts): void {
  const onRequest = parts.guards.account('clusters:write')

  app.get('/notification-channels', {
    onRequest: parts.guards.account('clusters:read'),
    schema: {
      tags,
      operationId: 'listNotificationChannels',
      summary: 'List notification channels',
      ...needsAccount('clusters:read'),
      response: { 200: success(NotificationChannels, 'Oldest first.'), ...problems(...account) },
    },
    handler: async (request) => {
      const channels = await parts.store.read.notificationChannels.ofAccount(accountOf(request).accountId)
      return { items: channels.map(presentChannel), canSendEmail: parts.notifications.smtp !== undefined }
    },
  })

  app.post('/notification-channels', {
    bodyLimit: 8192,
    onRequest,
    schema: {
      tags,
      operationId: 'addNotificationChannel',
      summary: 'Add an email address or a webhook for notifications',
      ...needsAccount('clusters:write'),
      body: NewNotificationChannel,
      response: {
        201: success(AddedNotificationChannel, 'For email, `lastAttempt` shows whether the code was sent.'),
        ...problems(...account, 'invalid-channel', 'email-off', 'too-many'),
      },
    },
    handler: async (request, reply) => {
      const channel = await addChannel(parts, accountOf(request).accountId, request.body)
      const secret = withoutUndefined({ signingSecret: channel.signingSecret?.reveal() })
      return reply.code(201).send({ channel: presentChannel(channel), ...secret })
    },
  })

  app.post('/notification-channels/:id/confirmation', {
    bodyLimit: 1024,
    onRequest,
    schema: {
      tags,
      operationId: 'confirmNotificationChannel',
      summary: 'Confirm an email address',
      ...needsAccount('clusters:write'),
      params,
      body: ChannelConfirmation,
      response: {
        200: success(NotificationChannel, 'The address now receives notifications.'),
        ...problems(...account, 'not-found', 'wrong-confirmation-code'),
      },
    },
    handler: async (request) => {
      const { accountId } = accountOf(request)
      return presentChannel(await confirmChannel(parts, { id: request.params.id, accountId }, request.body.code))
    },
  })

  app.post('/notification-channels/:id/test', {
    onRequest,
    schema: {
      tags,
      operationId: 'testNotificationChannel',
      summary: 'Send a test, or a new code to an unconfirmed address',
      ...needsAccount('clusters:write'),
      params,
      response: {
        200: success(NotificationChannel, 'The outcome is in `lastAttempt`.'),
        ...problems(...account, 'not-found'),
      },
    },
    handler: async (request) => {
      const { accountId } = accountOf(request)
      return presentChannel(await testChannel(parts, { id: request.params.id, accountId }))
    },
  })

  app.delete('/notification-channels/:id', {
    onRequest,
    schema: {
      tags,
      operationId: 'removeNotificationChannel',
      summary: 'Remove a notification channel',
      ...needsAccount('clusters:write'),
      params,
      response: { 204: noContent, ...problems(...account, 'not-found') },
    },
    handler: async (request, reply) => {
      await removeChannel(parts, { id: request.params.id, accountId: accountOf(request).accountId })
      return reply.code(204).send(null)
    },
  })
}
