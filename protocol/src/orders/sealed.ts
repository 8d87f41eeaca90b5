import { Decrypter, Encrypter } from 'age-encryption'
import { decodeBase64url, encodeBase64url } from '../encoding/bytes.ts'
import type { Secret } from '../secret.ts'
import { MAX_SEALED_CHARS } from '../wire/machines/orders.ts'
import { OrderError } from './order-error.ts'

/**
 * Encrypts bytes to age keys, as base64url. Any one of the keys can decrypt the result.
 *
 * @throws {OrderError} too-large - it exceeds `maxChars`, by default the coordinator's message size limit
 */
export async function sealFor(
  recipients: readonly string[],
  bytes: Uint8Array,
  maxChars = MAX_SEALED_CHARS,
): Promise<string> {
  const encrypter = new Encrypter()
  for (const recipient of recipients) encrypter.addRecipient(recipient)
  const sealed = encodeBase64url(await encrypter.encrypt(bytes))
  if (sealed.length > maxChars) {
    throw new OrderError('too-large', `The message has ${sealed.length} characters, but the limit is ${maxChars}`, {
      hint: 'Use a smaller context: download large files in its script instead of embedding them.',
    })
  }
  return sealed
}

/**
 * Decrypts a message that was sealed to an age key.
 *
 * @param identity - `AGE-SECRET-KEY-…`
 * @throws {OrderError} forged - it is for another recipient or was altered
 */
export async function openSealed(identity: Secret, sealed: string): Promise<Uint8Array> {
  const decrypter = new Decrypter()
  decrypter.addIdentity(identity.reveal())
  try {
    return await decrypter.decrypt(decodeBase64url(sealed))
  } catch (cause) {
    throw new OrderError('forged', 'A message could not be decrypted: it is for another recipient or was altered', {
      cause,
      hint: 'Try again. If it happens again, someone may be altering messages between you and the machine.',
    })
  }
}
