import { createPublicKey, type KeyObject, verify } from 'node:crypto'
import { ed25519 } from '@noble/curves/ed25519.js'
import type { PeerId } from './membership.ts'
import { publicKeyOf } from './peer-id.ts'

/** Whether `signature` is `peer`'s signature of `message`. Never throws; returns false for malformed input. */
export type VerifySignature = (peer: PeerId, signature: Uint8Array, message: Uint8Array) => boolean

/** Size of the cache of decoded keys. It fits the members of a large cluster. */
const MAX_KEYS = 2000
const SIGNATURE_BYTES = 64

/**
 * Creates a verifier that follows RFC 8032 strictly, rejecting weak keys and non-canonical encodings. Node's native
 * crypto checks the signatures, because the agent runs without a JIT and verifies every record. Node accepts any key,
 * so each key is validated once here.
 *
 * @param maxKeys - size of the key cache. @default 2000
 */
export function createVerifier(maxKeys: number = MAX_KEYS): VerifySignature {
  const keys = new Map<PeerId, KeyObject | undefined>()
  const keyOf = (peer: PeerId): KeyObject | undefined => {
    if (keys.has(peer)) return keys.get(peer)
    const key = importKey(peer)
    const [oldest] = keys.keys()
    if (keys.size >= maxKeys && oldest !== undefined) keys.delete(oldest)
    keys.set(peer, key)
    return key
  }
  return (peer, signature, message) => {
    if (signature.length !== SIGNATURE_BYTES) return false
    const key = keyOf(peer)
    return key !== undefined && verify(null, message, key, signature)
  }
}

/** Returns the key of a peer; undefined if it is not on the curve, not encoded canonically, or of small order. */
function importKey(peer: PeerId): KeyObject | undefined {
  try {
    const bytes = publicKeyOf(peer)
    if (ed25519.Point.fromBytes(bytes, false).isSmallOrder()) return undefined
    return createPublicKey({
      format: 'jwk',
      key: { kty: 'OKP', crv: 'Ed25519', x: Buffer.from(bytes).toString('base64url') },
    })
  } catch {
    // An invalid PeerId or key has no valid signatures.
    return undefined
  }
}
