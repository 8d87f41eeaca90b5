import { base58btc } from 'multiformats/bases/base58'
import { compareBytes } from '../encoding/cbor.ts'
import { bytes, type Codec, mapped } from '../encoding/codec.ts'
import { MeshError } from '../mesh-error.ts'
import type { PeerId } from './membership.ts'

/**
 * Identity multihash (0x00) of 36 bytes: a protobuf public key of type Ed25519 with 32 bytes. @see libp2p peer-ids.md
 */
const PREFIX = Uint8Array.of(0x00, 0x24, 0x08, 0x01, 0x12, 0x20)
const PUBLIC_KEY_BYTES = 32
/** Length of an Ed25519 PeerId, which starts with `12D3Koo`. */
const MAX_CHARS = 52

/** Returns the PeerId of an Ed25519 public key of 32 bytes. @throws {MeshError} malformed - another length */
export function peerIdOf(publicKey: Uint8Array): PeerId {
  if (publicKey.length !== PUBLIC_KEY_BYTES) throw new MeshError('malformed', 'An Ed25519 public key must be 32 bytes')
  const multihash = new Uint8Array(PREFIX.length + PUBLIC_KEY_BYTES)
  multihash.set(PREFIX)
  multihash.set(publicKey, PREFIX.length)
  return base58btc.baseEncode(multihash)
}

/**
 * Returns the Ed25519 public key that a PeerId contains.
 *
 * @throws {MeshError} malformed - not the PeerId of an Ed25519 key in base58btc
 */
export function publicKeyOf(peer: PeerId): Uint8Array {
  const key = decodePeerId(peer)
  if (key === undefined) throw new MeshError('malformed', 'Not the PeerId of an Ed25519 key')
  return key
}

/** Whether a text is the PeerId of an Ed25519 key. */
export function isPeerId(text: string): boolean {
  return decodePeerId(text) !== undefined
}

/** A PeerId in messages: the 32 bytes of its key. */
export const peerIdCodec: Codec<PeerId> = mapped(bytes(PUBLIC_KEY_BYTES), publicKeyOf, peerIdOf)

function decodePeerId(text: string): Uint8Array | undefined {
  const multihash = decodeBase58(text)
  if (multihash?.length !== PREFIX.length + PUBLIC_KEY_BYTES) return undefined
  if (compareBytes(multihash.subarray(0, PREFIX.length), PREFIX) !== 0) return undefined
  return multihash.subarray(PREFIX.length)
}

/** Decoding takes quadratic time, so the length is checked first. */
function decodeBase58(text: string): Uint8Array | undefined {
  if (text.length > MAX_CHARS) return undefined
  try {
    return base58btc.baseDecode(text)
  } catch {
    return undefined
  }
}
