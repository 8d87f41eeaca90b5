import { type Static, Type } from 'typebox'
import { decodeBase64url, encodeBase64url } from '../encoding/bytes.ts'
import { decodeJson, encodeJson } from '../encoding/json.ts'
import type { DeviceAuthorization } from '../wire/accounts/accounts.ts'
import { PartyKeys } from '../wire/accounts/keyring.ts'
import { DisplayName } from '../wire/common.ts'
import { OrderError } from './order-error.ts'

/** The content of the link with which a trusted client admits a new one. */
export const Newcomer = Type.Object({
  ...PartyKeys.properties,
  name: DisplayName,
  /** Proves to the new client that the sender of its welcome has seen the link. */
  secret: Type.String({ pattern: '^[A-Za-z0-9_-]{22}$' }),
})
export type NewcomerLink = Static<typeof Newcomer>

/** Maximum length of a link. A real one has about 330 characters. */
const MAX_LINK_CHARS = 2_000

/** Encodes the link as a URL fragment. */
export function encodeLink({ signing, sealing, name, secret }: NewcomerLink): string {
  return encodeBase64url(encodeJson({ signing, sealing, name, secret }))
}

/** Returns the link that approves a device's sign-in code and links the device in the same step. */
export function signInLink(
  { verificationUri, userCode }: Pick<DeviceAuthorization, 'verificationUri' | 'userCode'>,
  keys: string,
): string {
  return `${verificationUri}?code=${encodeURIComponent(userCode)}#client=${keys}`
}

/** Decodes a link's fragment. @throws {OrderError} protocol - it is truncated or altered */
export function decodeLink(text: string): NewcomerLink {
  try {
    const value = text.length > MAX_LINK_CHARS ? undefined : decodeJson(Newcomer, decodeBase64url(text))
    if (value !== undefined) return value
  } catch {
    // Reported below. Users often paste a partial or unrelated link.
  }
  throw new OrderError('protocol', 'This link is incomplete', {
    hint: 'Copy the whole link shown by the new browser or CLI.',
  })
}
