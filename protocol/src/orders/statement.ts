import { ed25519 } from '@noble/curves/ed25519.js'
import { concatBytes, utf8ToBytes } from '@noble/hashes/utils.js'
import type { Static, TSchema } from 'typebox'
import { decodeBase64url, encodeBase64url } from '../encoding/bytes.ts'
import { decodeJson } from '../encoding/json.ts'
import { OrderError } from './order-error.ts'

/** Purpose of a statement; its signature is not valid for another one. */
export type Purpose =
  | 'order'
  | 'reply'
  | 'keyring'
  | 'machine-keys'
  | 'machine-access'
  | 'cloud-access'
  | 'take-over'
  | 'welcome'
  | 'console'
  | 'cluster-order'
  | 'amendment'

/** Signs with an Ed25519 key that it keeps. */
export interface Signer {
  /** Raw 32 bytes, base64url. */
  readonly publicKey: string
  sign(message: Uint8Array): Uint8Array
}

/** A signed value. */
export interface Statement<T> {
  /** Public key of the signer, base64url. Whether it may say this is for the caller to decide. */
  readonly by: string
  readonly value: T
}

const VERSION = 1
const KEY_BYTES = 32
const SIGNATURE_BYTES = 64
const HEADER_BYTES = 1 + KEY_BYTES + SIGNATURE_BYTES

/** Signs a JSON value: version, key, signature, then the text as it was signed. */
export function signStatement(purpose: Purpose, value: unknown, signer: Signer): Uint8Array {
  const text = utf8ToBytes(JSON.stringify(value))
  const signature = signer.sign(signedBytes(purpose, text))
  return concatBytes(Uint8Array.of(VERSION), decodeBase64url(signer.publicKey), signature, text)
}

/**
 * Checks a statement, and gives what it says.
 *
 * @throws {OrderError} forged - its signature does not fit · protocol - another version, or not of this shape
 */
export function readStatement<S extends TSchema>(purpose: Purpose, schema: S, bytes: Uint8Array): Statement<Static<S>> {
  if (bytes[0] !== VERSION || bytes.length <= HEADER_BYTES) throw unknownStatement(purpose)
  const key = bytes.subarray(1, 1 + KEY_BYTES)
  const signature = bytes.subarray(1 + KEY_BYTES, HEADER_BYTES)
  if (!isSigned(signature, signedBytes(purpose, bytes.subarray(HEADER_BYTES)), key)) {
    throw new OrderError('forged', `The signature of a message (${purpose}) does not fit`, {
      hint: 'Try again. If it happens again, someone may be altering messages between you and the machine.',
    })
  }
  return { by: encodeBase64url(key), value: readCheckedStatement(purpose, schema, bytes) }
}

/**
 * What a statement says that was checked before it was stored: a signature takes milliseconds, and there may be hundreds.
 *
 * @throws {OrderError} protocol - not of this shape
 */
export function readCheckedStatement<S extends TSchema>(purpose: Purpose, schema: S, bytes: Uint8Array): Static<S> {
  const value = decodeJson(schema, bytes.subarray(HEADER_BYTES))
  if (value === undefined) throw unknownStatement(purpose)
  return value
}

function signedBytes(purpose: Purpose, text: Uint8Array): Uint8Array {
  return concatBytes(utf8ToBytes(`muster/${purpose}/${VERSION}\0`), text)
}

function isSigned(signature: Uint8Array, message: Uint8Array, key: Uint8Array): boolean {
  try {
    return ed25519.verify(signature, message, key, { zip215: false })
  } catch {
    // Not a point of the curve.
    return false
  }
}

function unknownStatement(purpose: Purpose): OrderError {
  return new OrderError('protocol', `The other side sent a message (${purpose}) that this version does not know`, {
    hint: 'Update the older of agent and command line or page.',
  })
}
