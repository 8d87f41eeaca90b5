import { shorten } from '@muster/protocol/encoding/printable.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import { DELIVERY_TIMEOUT_MS } from '../notifications/config.ts'
import { DeliveryError } from '../notifications/delivery-error.ts'
import { sendMail } from '../notifications/mail.ts'
import { formatPayload, type Message, type MessageContent } from '../notifications/message.ts'
import { postWebhook } from '../notifications/webhook.ts'
import type { Parts } from '../parts.ts'
import type { Attempt, StoredChannel } from '../store/accounts/notification-channels.ts'
import { wireTime } from '../wire-time.ts'
import { decryptChannel } from './channel-secrets.ts'

/** Gives a message its id and time. */
export function createMessage({ ids, clock }: Parts, content: MessageContent): Message {
  return { id: ids('msg'), at: wireTime(clock.now()), ...content }
}

/** The origin for links. A gateway has none that a browser would trust. */
export function linkOrigin({ tlsPin, publicUrl }: Parts): string | undefined {
  return tlsPin === undefined ? publicUrl() : undefined
}

/** Makes one attempt to send a message, and returns its outcome. Never call it within a transaction. */
export async function deliver(parts: Parts, channel: StoredChannel, message: Message): Promise<Attempt> {
  const { clock, log, notifications } = parts
  const { id, kind } = channel
  const { signal, cancel } = timeoutSignal(clock, DELIVERY_TIMEOUT_MS, parts.stopping)
  try {
    const secrets = decryptChannel(parts, channel)
    if (secrets === undefined) {
      throw new DeliveryError(
        'forbidden',
        'This coordinator lacks the mesh key that the URL was encrypted with. Add the channel again, or contact the operator.',
      )
    }
    const { target, signingSecret } = secrets
    if (kind !== 'email') {
      const body = formatPayload(kind, message)
      const allowedHosts = notifications.allowedWebhookHosts
      await postWebhook({ url: target, signingSecret, id: message.id, now: clock.now(), body, allowedHosts }, signal)
    } else if (notifications.smtp === undefined) {
      throw new DeliveryError('forbidden', 'The operator has turned off email. Add a webhook instead.')
    } else await sendMail(notifications.smtp, target.reveal(), message, signal)
    return { at: clock.now() }
  } catch (error) {
    if (!(error instanceof DeliveryError)) throw error
    log.warn({ channel: id, kind, reason: shorten(messageOf(error.cause ?? error), 300) }, 'notification not delivered')
    return { at: clock.now(), error: error.message }
  } finally {
    cancel()
  }
}
