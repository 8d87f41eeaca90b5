import { type Static, Type } from 'typebox'
import { idSchema, Timestamp } from '../common.ts'

export const ChannelId = idSchema('ntf')

/** Where notifications go. `webhook` gets signed JSON; `slack` and `mattermost` are those services' incoming webhooks. */
export const CHANNEL_KINDS = ['email', 'slack', 'mattermost', 'webhook'] as const
export const ChannelKind = Type.Enum(CHANNEL_KINDS)
export type ChannelKind = (typeof CHANNEL_KINDS)[number]

/** A destination for an account's notifications. */
export const NotificationChannel = Type.Object({
  id: ChannelId,
  kind: ChannelKind,
  label: Type.String({ description: 'The email address, or the host of the webhook. Its URL is never returned.' }),
  state: Type.Enum(['unconfirmed', 'untested', 'working', 'failing']),
  createdAt: Timestamp,
  lastAttempt: Type.Optional(
    Type.Object({ at: Timestamp, error: Type.Optional(Type.String({ description: 'Absent if it was delivered.' })) }),
  ),
  /** When the undelivered message is sent again, if there is one. */
  nextAttemptAt: Type.Optional(Timestamp),
  /** When a message was last dropped after its final attempt. A successful test clears it. */
  droppedAt: Type.Optional(Timestamp),
})
export type NotificationChannel = Static<typeof NotificationChannel>

/** `GET /notification-channels` */
export const NotificationChannels = Type.Object({
  items: Type.Array(NotificationChannel),
  canSendEmail: Type.Boolean({ description: 'Whether the operator has configured a mail server.' }),
  alerts: Type.Optional(
    Type.Array(Type.Object({ type: Type.String(), title: Type.String(), details: Type.Array(Type.String()) }), {
      description: 'The current alerts, if no channel is known to work. The details end with the next step.',
    }),
  ),
})
export type NotificationChannels = Static<typeof NotificationChannels>

/** `POST /notification-channels` */
export const NewNotificationChannel = Type.Object(
  {
    kind: ChannelKind,
    target: Type.String({ minLength: 1, maxLength: 2000, description: 'an email address or a webhook URL' }),
  },
  { additionalProperties: false },
)
export type NewNotificationChannel = Static<typeof NewNotificationChannel>

/** The response to `POST /notification-channels`. */
export const AddedNotificationChannel = Type.Object({
  channel: NotificationChannel,
  signingSecret: Type.Optional(Type.String({ description: 'For the kind `webhook`. It is shown only once.' })),
})
export type AddedNotificationChannel = Static<typeof AddedNotificationChannel>

/** `POST /notification-channels/{id}/confirmation` */
export const ChannelConfirmation = Type.Object(
  { code: Type.String({ minLength: 1, maxLength: 40, description: 'the code from the confirmation email' }) },
  { additionalProperties: false },
)
