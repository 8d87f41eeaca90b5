import { createPrivateKey, createPublicKey, generateKeyPairSync, type KeyObject } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import type { ReleaseSigner } from '@muster/protocol/release/channel.ts'
import type { ReleaseKey } from '@muster/protocol/release/release-keys.ts'
import { createFile } from '@muster/runtime/files/durable-file.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { PublishError } from './publish-error.ts'

/**
 * Generates a key pair and writes the private key as PKCS #8 PEM with mode 0600. Never overwrites a file.
 *
 * @returns the public key, for `release.keys`
 * @throws {PublishError} exists
 */
export async function makeSigningKey(path: string): Promise<ReleaseKey> {
  const { privateKey } = generateKeyPairSync('ed25519')
  const pem = privateKey.export({ type: 'pkcs8', format: 'pem' })
  try {
    await createFile(path, pem)
  } catch (cause) {
    if (systemCode(cause) !== 'EEXIST') throw cause
    throw new PublishError('exists', `${path} already exists`, {
      cause,
      hint: 'Write the new key to another file. Machines that pin the old key still need releases signed with it.',
    })
  }
  return publicHalf(privateKey)
}

/** @throws {PublishError} bad-key */
export async function readSigningKey(path: string): Promise<ReleaseSigner> {
  try {
    const key = createPrivateKey(await readFile(path))
    const { kty, crv, x, d } = key.export({ format: 'jwk' })
    if (kty === 'OKP' && crv === 'Ed25519' && x !== undefined && d !== undefined) return { kty, crv, x, d }
    throw new PublishError('bad-key', `${path} contains the wrong type of key`, { hint: HINT })
  } catch (cause) {
    if (cause instanceof PublishError) throw cause
    const why = messageOf(cause)
    throw new PublishError('bad-key', `${path} cannot be used as a key: ${why}`, { cause, hint: HINT })
  }
}

const HINT = 'Expected an Ed25519 private key in PEM format. Generate one with "npm run release -- keygen --out FILE".'

function publicHalf(privateKey: KeyObject): ReleaseKey {
  return createPublicKey(privateKey).export({ format: 'jwk' }).x ?? ''
}
