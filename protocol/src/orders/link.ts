import { utf8ToBytes } from '@noble/hashes/utils.js'
import { type Static, Type } from 'typebox'
import { decodeBase64url, encodeBase64url } from '../encoding/bytes.ts'
import { decodeJson } from '../encoding/json.ts'
import { DisplayName } from '../wire/common.ts'
import { PartyKeys } from '../wire/keyring.ts'
import { OrderError } from './order-error.ts'

/** Content of the link by which a known client lets a new one in. */
const Newcomer = Type.Object({
  ...PartyKeys.properties,
  name: DisplayName,
  /** Proves to the newcomer that whoever answers has seen the link. */
  secret: Type.String({ pattern: '^[A-Za-z0-9_-]{22}$' }),
})
export type NewcomerLink = Static<typeof Newcomer>

/** Longest link that is read; a real one has about 330 characters. */
const MAX_LINK_CHARS = 2_000

/** As text for the fragment of a link. */
export function encodeLink({ signing, sealing, name, secret }: NewcomerLink): string {
  return encodeBase64url(utf8ToBytes(JSON.stringify({ signing, sealing, name, secret })))
}

/** Reads the fragment of a link. @throws {OrderError} protocol - cut or altered */
export function decodeLink(text: string): NewcomerLink {
  try {
    const value = text.length > MAX_LINK_CHARS ? undefined : decodeJson(Newcomer, decodeBase64url(text))
    if (value !== undefined) return value
  } catch {
    // Told below: people paste half a link, or another one.
  }
  throw new OrderError('protocol', 'This link is not complete', {
    hint: 'Copy the whole link that the new browser or command line shows.',
  })
}
