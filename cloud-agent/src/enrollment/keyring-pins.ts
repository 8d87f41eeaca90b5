import { join } from 'node:path'
import { openPrivateFolder, readPrivateFile, writePrivateFile } from '@muster/mesh/storage/private-file.ts'
import { KEYRING_PINS_FORMAT, type KeyringPin, parseKeyringPin } from '@muster/protocol/orders/keyring-pin.ts'
import { decodeStored } from '@muster/protocol/stored/stored-format.ts'
import { AgentError } from './agent-error.ts'

/** The keyrings that were pinned on this host with `enroll` and `trust`, one per account (mode 0600). */
const PINS_FILE = 'keyring-pins.json'
const MAX_BYTES = 256 * 1024

/** @throws {StorageError}, {StoredDataError} */
export async function readKeyringPins(stateFolder: string): Promise<readonly KeyringPin[]> {
  const path = join(stateFolder, PINS_FILE)
  return decodeStored(KEYRING_PINS_FORMAT, await readPrivateFile(path, MAX_BYTES), path) ?? []
}

/** Replaces an account's pin. @throws {StorageError} damaged, unsafe, unusable */
export async function writeKeyringPin(stateFolder: string, pin: KeyringPin): Promise<void> {
  await openPrivateFolder(stateFolder)
  const others = (await readKeyringPins(stateFolder)).filter(({ accountId }) => accountId !== pin.accountId)
  await writePrivateFile(join(stateFolder, PINS_FILE), JSON.stringify([...others, pin]))
}

/** @throws {AgentError} bad-fingerprint */
export function requireKeyringPin(text: string): KeyringPin {
  const pin = parseKeyringPin(text)
  if (pin !== undefined) return pin
  throw new AgentError('bad-fingerprint', 'The fingerprint of the keyring is incomplete', {
    hint: 'Copy all of it. It starts with acc_, and "muster device list" prints it.',
  })
}
