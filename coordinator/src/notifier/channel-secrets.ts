import { createCipheriv, createDecipheriv, hkdfSync } from 'node:crypto'
import { Secret } from '@muster/protocol/secret.ts'
import type { Parts } from '../parts.ts'
import type { StoredChannel } from '../store/accounts/notification-channels.ts'

const CIPHER = 'aes-256-gcm'
const KEY_BYTES = 32
const NONCE_BYTES = 12
const TAG_BYTES = 16

/** The coordinator's key, as far as webhooks need it. */
type ChannelKey = Pick<Parts, 'random'> & { readonly notifications: Pick<Parts['notifications'], 'seed'> }

/** Each channel has its own key, so that a ciphertext is useless in another row. */
function keyOf(seed: Uint8Array, { id, accountId }: StoredChannel): Uint8Array {
  return new Uint8Array(hkdfSync('sha256', seed, '', `muster/webhook/${accountId}/${id}`, KEY_BYTES))
}

/** Encrypts a webhook's URL and signing secret. Returns the same object if there is nothing to encrypt, or no key. */
export function encryptChannel({ notifications: { seed }, random }: ChannelKey, channel: StoredChannel): StoredChannel {
  if (seed === undefined || channel.kind === 'email' || channel.encrypted !== undefined) return channel
  const url = channel.target.reveal()
  const nonce = random.bytes(NONCE_BYTES)
  const cipher = createCipheriv(CIPHER, keyOf(seed, channel), nonce)
  const text = JSON.stringify({ url, secret: channel.signingSecret?.reveal() })
  const encrypted = Buffer.concat([nonce, cipher.update(text), cipher.final(), cipher.getAuthTag()]).toString('base64')
  return { ...channel, target: new Secret(new URL(url).origin), signingSecret: undefined, encrypted }
}

/** Returns a channel's secrets, or undefined if this coordinator does not have their key. */
export function decryptChannel(
  { notifications: { seed } }: ChannelKey,
  channel: StoredChannel,
): Pick<StoredChannel, 'target' | 'signingSecret'> | undefined {
  if (channel.encrypted === undefined) return channel
  if (seed === undefined) return undefined
  const bytes = Buffer.from(channel.encrypted, 'base64')
  try {
    const decipher = createDecipheriv(CIPHER, keyOf(seed, channel), bytes.subarray(0, NONCE_BYTES), {
      authTagLength: TAG_BYTES,
    })
    decipher.setAuthTag(bytes.subarray(-TAG_BYTES))
    const text = Buffer.concat([decipher.update(bytes.subarray(NONCE_BYTES, -TAG_BYTES)), decipher.final()]).toString()
    const { url, secret } = JSON.parse(text) as { url: string; secret?: string }
    return { target: new Secret(url), signingSecret: secret === undefined ? undefined : new Secret(secret) }
  } catch {
    return undefined
  }
}
