import {
  AddedNotificationChannel,
  type NewNotificationChannel,
  NotificationChannel,
  NotificationChannels,
} from '../wire/accounts/notifications.ts'
import { API_BASE } from '../wire/common.ts'
import type { CallOptions, Requester } from './requester.ts'

/** The account's notification channels. A failed delivery is not an error: it is in the channel's `lastAttempt`. */
export interface NotificationsApi {
  list(options?: CallOptions): Promise<NotificationChannels>
  /** Adds a channel. An email address is sent a confirmation code. @throws {ApiError} invalid-channel, email-off */
  add(channel: NewNotificationChannel, options?: CallOptions): Promise<AddedNotificationChannel>
  /** @throws {ApiError} wrong-confirmation-code */
  confirm(id: string, code: string, options?: CallOptions): Promise<NotificationChannel>
  /** Sends a test message, or a new code to an unconfirmed address, and waits for the outcome. */
  test(id: string, options?: CallOptions): Promise<NotificationChannel>
  remove(id: string, options?: CallOptions): Promise<void>
}

const PATH = `${API_BASE}/notification-channels`

/** `NotificationsApi` over a requester. */
export function createNotificationsApi({ send, run }: Requester): NotificationsApi {
  const pathOf = (id: string) => `${PATH}/${encodeURIComponent(id)}`
  return {
    async list(options) {
      return (await send({ ...options, method: 'GET', path: PATH, response: NotificationChannels })).value
    },
    async add(body, options) {
      return (await send({ ...options, method: 'POST', path: PATH, body, response: AddedNotificationChannel })).value
    },
    async confirm(id, code, options) {
      const path = `${pathOf(id)}/confirmation`
      return (await send({ ...options, method: 'POST', path, body: { code }, response: NotificationChannel })).value
    },
    async test(id, options) {
      const path = `${pathOf(id)}/test`
      return (await send({ ...options, method: 'POST', path, response: NotificationChannel })).value
    },
    remove: (id, options) => run({ ...options, method: 'DELETE', path: pathOf(id) }),
  }
}
