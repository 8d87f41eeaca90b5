import { NOTIFICATION_ENDPOINTS } from '@muster/protocol/api/endpoints/notifications.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { createRouter } from '../../http/router.ts'
import { addChannel, confirmChannel, presentChannel, removeChannel, testChannel } from '../../notifier/channels.ts'
import { observeAccount } from '../../notifier/evaluate.ts'
import type { App, Parts } from '../../parts.ts'

/** Registers the routes for notification channels. */
export function registerNotificationRoutes(app: App, parts: Parts): void {
  const route = createRouter(app, parts, 'notifications')

  route(NOTIFICATION_ENDPOINTS.list, {
    response: 'Oldest first.',
    handler: async (request) => {
      const { accountId } = accountOf(request)
      const items = (await parts.store.read.notificationChannels.ofAccount(accountId)).map(presentChannel)
      const channels = { items, canSendEmail: parts.notifications.smtp !== undefined }
      if (items.some(({ state }) => state === 'working')) return channels
      const lasting = (await observeAccount(parts, accountId)).alerts.filter(({ mayPass }) => !mayPass)
      const alerts = lasting.map(({ type, title, details, nextStep }) => ({
        type,
        title,
        details: [...details, nextStep.command ? `${nextStep.text} Run: ${nextStep.command}` : nextStep.text],
      }))
      return { ...channels, alerts }
    },
  })

  route(NOTIFICATION_ENDPOINTS.add, {
    bodyLimit: 8192,
    response: 'For email, `lastAttempt` shows whether the code was sent.',
    errors: ['invalid-channel', 'email-off', 'too-many'],
    handler: async (request) => {
      const channel = await addChannel(parts, accountOf(request).accountId, request.body)
      const secret = withoutUndefined({ signingSecret: channel.signingSecret?.reveal() })
      return { channel: presentChannel(channel), ...secret }
    },
  })

  route(NOTIFICATION_ENDPOINTS.confirm, {
    bodyLimit: 1024,
    response: 'The address now receives notifications.',
    errors: ['not-found', 'wrong-confirmation-code'],
    handler: async (request) => {
      const { accountId } = accountOf(request)
      return presentChannel(await confirmChannel(parts, { id: request.params.id, accountId }, request.body.code))
    },
  })

  route(NOTIFICATION_ENDPOINTS.test, {
    response: 'The outcome is in `lastAttempt`.',
    errors: ['not-found'],
    handler: async (request) => {
      const { accountId } = accountOf(request)
      return presentChannel(await testChannel(parts, { id: request.params.id, accountId }))
    },
  })

  route(NOTIFICATION_ENDPOINTS.remove, {
    errors: ['not-found'],
    handler: async (request) => {
      await removeChannel(parts, { id: request.params.id, accountId: accountOf(request).accountId })
    },
  })
}
