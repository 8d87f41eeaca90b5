import { Type } from 'typebox'
import {
  AddedNotificationChannel,
  ChannelConfirmation,
  ChannelId,
  NewNotificationChannel,
  NotificationChannel,
  NotificationChannels,
} from '../../wire/accounts/notifications.ts'
import type { Endpoints } from '../endpoint.ts'

const params = Type.Object({ id: ChannelId })

/** Notification channels. A failed delivery is not an error: it is in the channel's `lastAttempt`. */
export const NOTIFICATION_ENDPOINTS = {
  list: {
    id: 'listNotificationChannels',
    route: 'GET /notification-channels',
    summary: 'List notification channels',
    auth: 'account',
    scopes: ['clusters:read'],
    response: NotificationChannels,
  },
  add: {
    id: 'addNotificationChannel',
    route: 'POST /notification-channels',
    summary: 'Add an email address or a webhook for notifications',
    auth: 'account',
    scopes: ['clusters:write'],
    body: NewNotificationChannel,
    status: 201,
    response: AddedNotificationChannel,
  },
  confirm: {
    id: 'confirmNotificationChannel',
    route: 'POST /notification-channels/:id/confirmation',
    summary: 'Confirm an email address',
    auth: 'account',
    scopes: ['clusters:write'],
    params,
    body: ChannelConfirmation,
    response: NotificationChannel,
  },
  test: {
    id: 'testNotificationChannel',
    route: 'POST /notification-channels/:id/test',
    summary: 'Send a test, or a new code to an unconfirmed address',
    auth: 'account',
    scopes: ['clusters:write'],
    params,
    response: NotificationChannel,
  },
  remove: {
    id: 'removeNotificationChannel',
    route: 'DELETE /notification-channels/:id',
    summary: 'Remove a notification channel',
    auth: 'account',
    scopes: ['clusters:write'],
    params,
  },
} as const satisfies Endpoints
