import { ed25519 } from '@noble/curves/ed25519.js'
import { generateX25519Identity, identityToRecipient } from 'age-encryption'
import { decodeBase64url, encodeBase64url } from '../encoding/bytes.ts'
import type { RandomBytes } from '../ports.ts'
import { Secret } from '../secret.ts'
import type { PartyKeys } from '../wire/accounts/keyring.ts'
import type { Signer } from './statement.ts'

/** Secret keys in their stored form: in browser storage, or in a CLI file with mode 0600. */
export interface StoredParty {
  /** Ed25519 seed, 32 bytes, base64url. */
  readonly signing: string
  /** `AGE-SECRET-KEY-…` */
  readonly sealing: string
}

/** A sender or recipient of orders, which signs its own messages and decrypts those sealed to it. */
export interface Party {
  readonly keys: PartyKeys
  readonly signer: Signer
  readonly identity: Secret
}

/** Generates new keys. */
export async function generateParty(random: RandomBytes): Promise<StoredParty> {
  return { signing: encodeBase64url(random.bytes(32)), sealing: await generateX25519Identity() }
}

/** The signer of a 32-byte Ed25519 seed. */
export function signerOf(seed: Uint8Array): Signer {
  return { publicKey: encodeBase64url(ed25519.getPublicKey(seed)), sign: (message) => ed25519.sign(message, seed) }
}

/** Loads a party from stored keys. @throws {Error} if they are damaged */
export async function openParty(stored: StoredParty): Promise<Party> {
  const signer = signerOf(decodeBase64url(stored.signing))
  return {
    keys: { signing: signer.publicKey, sealing: await identityToRecipient(stored.sealing) },
    signer,
    identity: new Secret(stored.sealing),
  }
}
