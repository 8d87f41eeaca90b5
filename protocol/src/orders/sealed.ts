import { Decrypter, Encrypter } from 'age-encryption'
import { decodeBase64url, encodeBase64url } from '../encoding/bytes.ts'
import type { Secret } from '../secret.ts'
import { MAX_SEALED_CHARS } from '../wire/orders.ts'
import { OrderError } from './order-error.ts'

/**
 * Seals bytes to age keys, as base64url: each of the keys opens it.
 *
 * @throws {OrderError} too-large - above what the coordinator passes on
 */
export async function sealFor(recipients: readonly string[], bytes: Uint8Array): Promise<string> {
  const encrypter = new Encrypter()
  for (const recipient of recipients) encrypter.addRecipient(recipient)
  const sealed = encodeBase64url(await encrypter.encrypt(bytes))
  if (sealed.length > MAX_SEALED_CHARS) {
    throw new OrderError('too-large', `The message has ${sealed.length} characters, more than ${MAX_SEALED_CHARS}`, {
      hint: 'Use a smaller context: fetch large files in its script instead of carrying them in it.',
    })
  }
  return sealed
}

/**
 * Opens what was sealed to an age key.
 *
 * @param identity - `AGE-SECRET-KEY-…`
 * @throws {OrderError} forged - sealed to somebody else, or altered on its way
 */
export async function openSealed(identity: Secret, sealed: string): Promise<Uint8Array> {
  const decrypter = new Decrypter()
  decrypter.addIdentity(identity.reveal())
  try {
    return await decrypter.decrypt(decodeBase64url(sealed))
  } catch (cause) {
    throw new OrderError('forged', 'A message cannot be opened: it is for another recipient, or was altered', {
      cause,
      hint: 'Try again. If it happens again, someone may be altering messages between you and the machine.',
    })
  }
}
