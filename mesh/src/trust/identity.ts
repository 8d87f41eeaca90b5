import { createPrivateKey, createPublicKey, sign } from 'node:crypto'
import { encodeJson } from '@muster/protocol/encoding/json.ts'
import { concatBytes, utf8ToBytes } from '@noble/hashes/utils.js'
import { CompactSign } from 'jose'
import { MeshError } from '../mesh-error.ts'
import type { PeerId } from './membership.ts'
import { peerIdOf } from './peer-id.ts'
import { createVerifier, type VerifySignature } from './verifier.ts'

const SEED_BYTES = 32
/** The PKCS #8 header that precedes an Ed25519 seed (RFC 8410, section 7). */
const PKCS8_PREFIX = Buffer.from('302e020100300506032b657004220420', 'hex')

/** A node's key pair; the secret key never leaves it. */
export interface Identity {
  readonly peer: PeerId
  /** Returns an Ed25519 signature of 64 bytes. `message` must come from `signedBytes`. */
  readonly sign: (message: Uint8Array) => Uint8Array
  /** Returns a compact JWS (EdDSA) of `claims`. @param typ - the header's `typ`: the kind of document */
  readonly signJws: (claims: object, typ: string) => Promise<string>
}

/**
 * Creates the identity of a seed.
 *
 * @param seed - 32 secret random bytes; the same seed gives the same libp2p key
 * @throws {MeshError} malformed - not 32 bytes
 */
export function createIdentity(seed: Uint8Array): Identity {
  if (seed.length !== SEED_BYTES) throw new MeshError('malformed', 'An Ed25519 seed must be 32 bytes')
  const secret = createPrivateKey({ key: Buffer.concat([PKCS8_PREFIX, seed]), format: 'der', type: 'pkcs8' })
  const { x = '' } = createPublicKey(secret).export({ format: 'jwk' })
  return {
    peer: peerIdOf(Buffer.from(x, 'base64url')),
    sign: (message) => new Uint8Array(sign(null, message, secret)),
    async signJws(claims, typ) {
      const payload = encodeJson(claims)
      return new CompactSign(payload).setProtectedHeader({ alg: 'EdDSA', typ }).sign(secret)
    },
  }
}

/** The verifier of this process. */
export const verifySignature: VerifySignature = createVerifier()

const LENGTH_BYTES = 4

/**
 * Returns the bytes to sign: the purpose and all parts, each with its length. So a signature is never valid for another
 * purpose, another cluster or another division into parts.
 *
 * @param purpose - for example `muster-record-1`; different for each kind and version of message
 */
export function signedBytes(purpose: string, ...parts: readonly (string | Uint8Array)[]): Uint8Array {
  return concatBytes(...[purpose, ...parts].flatMap(withLength))
}

function withLength(part: string | Uint8Array): [Uint8Array, Uint8Array] {
  const data = typeof part === 'string' ? utf8ToBytes(part) : part
  const length = new Uint8Array(LENGTH_BYTES)
  new DataView(length.buffer).setUint32(0, data.length)
  return [length, data]
}
