import { decodeBase64url, encodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { signerOf } from '@muster/protocol/orders/party.ts'
import type { Signer } from '@muster/protocol/orders/statement.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { concatBytes, utf8ToBytes } from '@noble/hashes/utils.js'
import { decodeBase64 } from '../userdata/encoding/base64.ts'

const TYPE = 'ssh-ed25519'
/** An unencrypted key is padded to a multiple of this many bytes. */
const BLOCK_BYTES = 8
const KEY_BYTES = 32
/** Where the secret half starts in a private key file. All fields before it have a fixed length. */
const SEED_OFFSET = 161

/** An Ed25519 key pair in OpenSSH's formats. */
export interface HostKey {
  /** `TYPE BASE64`, as in known_hosts. */
  readonly publicKey: string
  /** The content of a private key file. */
  readonly privateKey: Secret
}

/** The name under which ssh clients know the host key of a service's machines, whatever their addresses are. */
export function hostKeyAlias(cluster: string, service: string): string {
  return `${service}.${cluster}.muster`
}

/** Derives a key pair from 32 secret bytes in hexadecimal. @see OpenSSH's PROTOCOL.key */
export function hostKeyOf(secret: Secret): HostKey {
  const seed = Uint8Array.fromHex(secret.reveal())
  const point = decodeBase64url(signerOf(seed).publicKey)
  const blob = concatBytes(field(TYPE), field(point))
  // The two check numbers only detect a wrong passphrase, so they need not be random.
  const entry = concatBytes(uint32(0), uint32(0), blob, field(concatBytes(seed, point)), field(''))
  const padding = Uint8Array.from(
    { length: (BLOCK_BYTES - (entry.length % BLOCK_BYTES)) % BLOCK_BYTES },
    (_, at) => at + 1,
  )
  const header = concatBytes(utf8ToBytes('openssh-key-v1\0'), field('none'), field('none'), field(''), uint32(1))
  const body = concatBytes(header, field(blob), field(concatBytes(entry, padding)))
    .toBase64()
    .replaceAll(/.{1,70}/g, '$&\n')
  const boundary = (edge: string) => `-----${edge} OPENSSH PRIVATE KEY-----\n`
  return { publicKey: `${TYPE} ${blob.toBase64()}`, privateKey: new Secret(boundary('BEGIN') + body + boundary('END')) }
}

/** Reads an unencrypted Ed25519 key in OpenSSH's format. @throws {RangeError} it is another kind of file */
export function signerOfHostKey(privateKey: Secret): Signer {
  const bytes = decodeBase64(privateKey.reveal().replaceAll(/-----[^-]+-----|\s/g, '')) ?? new Uint8Array()
  const signer = signerOf(bytes.subarray(SEED_OFFSET, SEED_OFFSET + KEY_BYTES))
  if (encodeBase64url(bytes.subarray(SEED_OFFSET + KEY_BYTES, SEED_OFFSET + 2 * KEY_BYTES)) === signer.publicKey)
    return signer
  throw new RangeError('not an unencrypted Ed25519 key')
}

/** Converts a public key from `TYPE BASE64` to the base64url of a `Signer`. */
export function decodeHostKey(publicKey: string): string {
  return encodeBase64url((decodeBase64(publicKey.split(' ')[1] ?? '') ?? new Uint8Array()).subarray(-KEY_BYTES))
}

/** The inverse of `decodeHostKey`. */
export function encodeHostKey(key: string): string {
  return `${TYPE} ${concatBytes(field(TYPE), field(decodeBase64url(key))).toBase64()}`
}

function field(content: string | Uint8Array): Uint8Array {
  const bytes = typeof content === 'string' ? utf8ToBytes(content) : content
  return concatBytes(uint32(bytes.length), bytes)
}

function uint32(value: number): Uint8Array {
  return Uint8Array.of(value >>> 24, value >>> 16, value >>> 8, value)
}
