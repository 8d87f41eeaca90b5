import { sha256 } from '@noble/hashes/sha2.js'
import { utf8ToBytes } from '@noble/hashes/utils.js'
import type { PartyKeys } from '../wire/accounts/keyring.ts'

/**
 * Identifies the signing and encryption keys of all of a user's clients, such as `3fa9-07c1-b2e4-9d58-61aa-c0de`. Two
 * people compare it to make sure that the coordinator has not replaced or added a key.
 */
export function keysFingerprint(clients: readonly PartyKeys[]): string {
  const keys = clients.map(({ signing, sealing }) => `${signing} ${sealing}`).toSorted()
  return sha256(utf8ToBytes(keys.join('\n')))
    .toHex()
    .slice(0, 24)
    .replace(/(.{4})(?!$)/g, '$1-')
}
