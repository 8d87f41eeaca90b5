import { decodeBase64url, encodeBase64url } from '../encoding/bytes.ts'
import {
  type Client,
  DeviceSshKeys,
  type Keyring,
  MAX_DEVICE_SSH_KEYS,
  MAX_REVOKED_SSH_KEYS,
} from '../wire/accounts/keyring.ts'
import { OrderError } from './order-error.ts'
import { readStatement, type Signer, signStatement } from './statement.ts'

/*
 * Each computer lists the fingerprints of its ssh keys in the keyring, so that its removal can revoke them. It signs that
 * list itself: any device can sign a keyring, and a stolen one could otherwise pass its key off as another's.
 */

/** The fingerprints of a device's ssh keys. Empty if it has listed none, or if another device has altered its list. */
export function sshKeysOf({ signing, sshKeys }: Client): readonly string[] {
  if (sshKeys === undefined) return []
  try {
    const { by, value } = readStatement('ssh-keys', DeviceSshKeys, decodeBase64url(sshKeys))
    return by === signing ? value : []
  } catch (error) {
    if (!(error instanceof OrderError)) throw error
    return []
  }
}

/** Adds fingerprints to the signer's own entry, best first. Returns the same keyring if it has them all. */
export function withOwnSshKeys(keyring: Keyring, signer: Signer, fingerprints: readonly string[]): Keyring {
  const own = keyring.clients.find(({ signing }) => signing === signer.publicKey)
  const listed = own === undefined ? [] : sshKeysOf(own)
  const current = fingerprints.slice(0, MAX_DEVICE_SSH_KEYS)
  if (own === undefined || current.every((one) => listed.includes(one))) return keyring
  // A key that was deleted from the computer may still be on its disk, so it stays listed while there is room.
  const all = [...new Set([...current, ...listed])].slice(0, MAX_DEVICE_SSH_KEYS)
  const sshKeys = encodeBase64url(signStatement('ssh-keys', all, signer))
  return { ...keyring, clients: keyring.clients.map((one) => (one === own ? { ...own, sshKeys } : one)) }
}

/** Adds fingerprints to the revoked ones. Returns the same keyring if it has them all. */
export function withRevokedSshKeys(keyring: Keyring, fingerprints: readonly string[]): Keyring {
  const { revokedSshKeys: before = [] } = keyring
  const added = fingerprints.filter((one) => !before.includes(one))
  if (added.length === 0) return keyring
  return { ...keyring, revokedSshKeys: [...new Set([...before, ...added])].slice(-MAX_REVOKED_SSH_KEYS) }
}
