import { chacha20poly1305 } from '@noble/ciphers/chacha.js'
import { concatBytes } from '@noble/hashes/utils.js'
import type { Static, TSchema } from 'typebox'
import { decodeJson, encodeJson } from '../encoding/json.ts'
import { PairingError } from '../errors/coded-error.ts'
import { ClaimantMessage, MachineMessage } from '../wire/machines/pairing-messages.ts'
import { MAX_MESSAGE_CHARS } from '../wire/machines/pairings.ts'
import type { SessionKeys } from './handshake.ts'

/** Version of the sealed frames; others are refused. */
const CHANNEL_VERSION = 1

/** Maximum size of a sealed frame in bytes, so that it fits in one mailbox message as base64url. */
export const MAX_FRAME_BYTES = Math.floor((MAX_MESSAGE_CHARS * 3) / 4)

const TAG_BYTES = 16
const LENGTH_BYTES = 4
const NONCE_BYTES = 12
const COUNTER_OFFSET = 4
/** Minimum padded size, so that short messages are indistinguishable. */
const SHORTEST_PADDED_BYTES = 512
/** Message limit that keeps the counter, and thus the nonce, from repeating. A pairing sends a few hundred at most. */
const MAX_MESSAGES = 1_000_000

/**
 * One side of the sealed channel that a handshake establishes. Frames must arrive in order: a replayed, dropped,
 * reordered or altered frame is rejected. Calls must not overlap.
 */
export interface SealedChannel<Out, In> {
  /** @throws {PairingError} too-large - the message does not fit into one mailbox message */
  seal(message: Out): Uint8Array
  /**
   * @throws {PairingError} forged - not the other side's next frame; the channel still expects that frame
   * @throws {PairingError} protocol - authentic, but not a message that this version understands
   * @throws {PairingError} too-large - exceeds the frame size limit
   */
  open(frame: Uint8Array): In
}

/** The claimant's side. */
export function createClaimantChannel(keys: SessionKeys): SealedChannel<ClaimantMessage, MachineMessage> {
  return createChannel<ClaimantMessage, typeof MachineMessage>(keys, MachineMessage)
}

/** The machine's side. */
export function createMachineChannel(keys: SessionKeys): SealedChannel<MachineMessage, ClaimantMessage> {
  return createChannel<MachineMessage, typeof ClaimantMessage>(keys, ClaimantMessage)
}

function createChannel<Out, Incoming extends TSchema>(
  keys: SessionKeys,
  incoming: Incoming,
): SealedChannel<Out, Static<Incoming>> {
  let sent = 0
  let received = 0
  return {
    seal(message) {
      if (sent >= MAX_MESSAGES) throw new PairingError('too-large', 'Too many messages for one pairing')
      const plain = pad(encodeJson(message))
      if (1 + plain.length + TAG_BYTES > MAX_FRAME_BYTES) throw tooLarge()
      const frame = sealFrame(keys.send, sent, plain)
      sent += 1
      return frame
    },
    open(frame) {
      const plain = openFrame(keys.receive, received, frame)
      received += 1
      return decodeMessage(incoming, unpad(plain))
    },
  }
}

function sealFrame(key: Uint8Array, counter: number, plain: Uint8Array): Uint8Array {
  const header = Uint8Array.of(CHANNEL_VERSION)
  return concatBytes(header, chacha20poly1305(key, nonceOf(counter), header).encrypt(plain))
}

function openFrame(key: Uint8Array, counter: number, frame: Uint8Array): Uint8Array {
  if (frame.length > MAX_FRAME_BYTES) throw tooLarge()
  if (frame[0] !== undefined && frame[0] !== CHANNEL_VERSION) {
    throw new PairingError('protocol', `The other side uses version ${frame[0]} of the sealed channel`, {
      hint: `This side uses version ${CHANNEL_VERSION}; update whichever is older.`,
    })
  }
  try {
    return chacha20poly1305(key, nonceOf(counter), frame.subarray(0, 1)).decrypt(frame.subarray(1))
  } catch (cause) {
    throw new PairingError('forged', 'A pairing message was altered, replayed or dropped in transit', {
      cause,
      hint: 'Start the pairing again. If it happens again, someone may be altering messages between you and the machine.',
    })
  }
}

function nonceOf(counter: number): Uint8Array {
  const nonce = new Uint8Array(NONCE_BYTES)
  new DataView(nonce.buffer).setBigUint64(COUNTER_OFFSET, BigInt(counter))
  return nonce
}

/** Encodes the length, the bytes and zero padding, so that the size reveals little about the length. */
function pad(bytes: Uint8Array): Uint8Array {
  const padded = new Uint8Array(paddedLength(LENGTH_BYTES + bytes.length))
  new DataView(padded.buffer).setUint32(0, bytes.length)
  padded.set(bytes, LENGTH_BYTES)
  return padded
}

/** Rounds a length up so that only its magnitude and a few leading bits remain. The overhead is at most an eighth. */
function paddedLength(length: number): number {
  if (length <= SHORTEST_PADDED_BYTES) return SHORTEST_PADDED_BYTES
  const magnitude = Math.floor(Math.log2(length))
  const step = 2 ** (magnitude - Math.floor(Math.log2(magnitude)))
  return Math.ceil(length / step) * step
}

function unpad(plain: Uint8Array): Uint8Array {
  const length = plain.length < LENGTH_BYTES ? undefined : new DataView(plain.buffer, plain.byteOffset).getUint32(0)
  if (length === undefined || length > plain.length - LENGTH_BYTES) throw unknownMessage()
  return plain.subarray(LENGTH_BYTES, LENGTH_BYTES + length)
}

function decodeMessage<Schema extends TSchema>(schema: Schema, bytes: Uint8Array): Static<Schema> {
  const value = decodeJson(schema, bytes)
  if (value === undefined) throw unknownMessage()
  return value
}

function tooLarge(): PairingError {
  return new PairingError('too-large', `A pairing message exceeds ${MAX_FRAME_BYTES} bytes`, {
    hint: 'Use a smaller context: download large files in its script instead of embedding them.',
  })
}

function unknownMessage(cause?: unknown): PairingError {
  return new PairingError('protocol', 'The other side sent a message that this version does not understand', {
    ...(cause === undefined ? {} : { cause }),
    hint: 'Update the agent or this client, whichever is older.',
  })
}
