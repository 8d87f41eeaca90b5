import { hkdf } from '@noble/hashes/hkdf.js'
import { hmac } from '@noble/hashes/hmac.js'
import { sha512 } from '@noble/hashes/sha2.js'
import { concatBytes, utf8ToBytes } from '@noble/hashes/utils.js'
import { decodeBase64url, lvCat } from '../encoding/bytes.ts'
import { PairingError } from '../errors/coded-error.ts'
import type { RandomBytes } from '../ports.ts'
import type { Secret } from '../secret.ts'
import {
  type CpaceInputs,
  type CpaceMessage,
  publicShare,
  sampleScalar,
  sessionKey,
  sharedPoint,
  transcript,
} from './cpace.ts'

/*
 * Four messages between the claimant (initiator) and the machine (responder), each side a chain of pure steps:
 *
 *   claimant                              machine
 *   startClaimant  ── 1 share ──────────► respondToClaimant
 *   confirmMachine ◄────────── 2 share ──
 *                  ── 3 tag ────────────► checkClaimant      wrong PIN: the machine counts it and sends nothing
 *   finishClaimant ◄──────────── 4 tag ──
 *
 * The claimant confirms first, so every PIN guess has to go through the machine, which allows three. Nothing that the
 * machine sends before that allows offline guessing.
 */

/** Version of the handshake messages; others are refused. */
const HANDSHAKE_VERSION = 1

const PROTOCOL = `muster-pairing/${HANDSHAKE_VERSION}`
const SHARE_BYTES = 32
const TAG_BYTES = 64
const KEY_BYTES = 32
const AGENT_KEY_BYTES = 32

const STEP = { claimantShare: 1, machineShare: 2, claimantTag: 3, machineTag: 4 } as const
type Step = (typeof STEP)[keyof typeof STEP]

/** Public values that both sides must agree on. Otherwise the handshake fails as if the PIN were wrong. */
export interface HandshakeBinding {
  readonly pairingId: string
  readonly claimId: string
  readonly accountId: string
  /** Raw 32-byte Ed25519 key of the agent, base64url. */
  readonly agentPublicKey: string
}

/** Input of one side of the handshake. */
export interface HandshakeOptions {
  readonly binding: HandshakeBinding
  /** Secret half of the PIN. */
  readonly secret: Secret
  readonly random: RandomBytes
}

/** The keys of a completed handshake, from one side's point of view. Never display or log them. */
export interface SessionKeys {
  /** 32 bytes for what this side sends. */
  readonly send: Uint8Array
  /** 32 bytes for what this side receives. */
  readonly receive: Uint8Array
}

/** The result of one step: the message to send, and the next state. */
export interface HandshakeStep<Next> {
  readonly send: Uint8Array
  readonly next: Next
}

/** Claimant that has sent its share. */
export interface AwaitingMachineShare {
  readonly step: 'awaiting-machine-share'
  readonly inputs: CpaceInputs
  readonly scalar: bigint
  readonly own: CpaceMessage
  readonly binding: HandshakeBinding
}

/** Claimant that has confirmed. */
export interface AwaitingMachineTag {
  readonly step: 'awaiting-machine-tag'
  readonly expectedTag: Uint8Array
  readonly keys: SessionKeys
}

/** Machine that has sent its share. */
export interface AwaitingClaimantTag {
  readonly step: 'awaiting-claimant-tag'
  readonly expectedTag: Uint8Array
  readonly ownTag: Uint8Array
  readonly keys: SessionKeys
}

/** Claimant, message 1. */
export function startClaimant(options: HandshakeOptions): HandshakeStep<AwaitingMachineShare> {
  const inputs = cpaceInputs(options)
  const scalar = sampleScalar(options.random)
  const own = { share: publicShare(inputs, scalar), associatedData: claimantData(options.binding) }
  const next = { step: 'awaiting-machine-share', inputs, scalar, own, binding: options.binding } as const
  return { send: encodeMessage(STEP.claimantShare, own.share), next }
}

/**
 * Machine, message 1 in and message 2 out.
 *
 * @throws {PairingError} protocol - not a message 1 of this version, or an invalid share
 */
export function respondToClaimant(options: HandshakeOptions, message: Uint8Array): HandshakeStep<AwaitingClaimantTag> {
  const share = decodeMessage(message, STEP.claimantShare, SHARE_BYTES)
  const inputs = cpaceInputs(options)
  const scalar = sampleScalar(options.random)
  const initiator = { share, associatedData: claimantData(options.binding) }
  const responder = { share: publicShare(inputs, scalar), associatedData: machineData(options.binding) }
  const derived = deriveKeys(inputs, sharedPoint(scalar, share), initiator, responder)
  return {
    send: encodeMessage(STEP.machineShare, responder.share),
    next: {
      step: 'awaiting-claimant-tag',
      expectedTag: derived.claimantTag,
      ownTag: derived.machineTag,
      keys: { send: derived.toClaimant, receive: derived.toMachine },
    },
  }
}

/**
 * Claimant, message 2 in and message 3 out.
 *
 * @throws {PairingError} protocol - not a message 2 of this version, or an invalid share
 */
export function confirmMachine(state: AwaitingMachineShare, message: Uint8Array): HandshakeStep<AwaitingMachineTag> {
  const share = decodeMessage(message, STEP.machineShare, SHARE_BYTES)
  const responder = { share, associatedData: machineData(state.binding) }
  const derived = deriveKeys(state.inputs, sharedPoint(state.scalar, share), state.own, responder)
  return {
    send: encodeMessage(STEP.claimantTag, derived.claimantTag),
    next: {
      step: 'awaiting-machine-tag',
      expectedTag: derived.machineTag,
      keys: { send: derived.toMachine, receive: derived.toClaimant },
    },
  }
}

/**
 * Machine, message 3 in and message 4 out. On success, the claimant has proved the PIN.
 *
 * @throws {PairingError} pin-wrong - the claimant used another PIN or binding; the caller must count the attempt
 * @throws {PairingError} protocol - not a message 3 of this version
 */
export function checkClaimant(state: AwaitingClaimantTag, message: Uint8Array): HandshakeStep<SessionKeys> {
  const tag = decodeMessage(message, STEP.claimantTag, TAG_BYTES)
  if (!equalBytes(tag, state.expectedTag)) throw pinWrong()
  return { send: encodeMessage(STEP.machineTag, state.ownTag), next: state.keys }
}

/**
 * Claimant, message 4 in. On success, the machine has proved the PIN.
 *
 * @throws {PairingError} pin-wrong - the responder does not know the PIN
 * @throws {PairingError} protocol - not a message 4 of this version
 */
export function finishClaimant(state: AwaitingMachineTag, message: Uint8Array): SessionKeys {
  const tag = decodeMessage(message, STEP.machineTag, TAG_BYTES)
  if (!equalBytes(tag, state.expectedTag)) throw pinWrong()
  return state.keys
}

/** The error for a PIN that does not match the machine's current one. */
export function pinWrong(): PairingError {
  return new PairingError('pin-wrong', 'The PIN does not match the one shown by the machine', {
    hint: 'Compare the last four letters with the console. After three wrong attempts, it shows a new PIN.',
  })
}

function cpaceInputs({ binding, secret }: HandshakeOptions): CpaceInputs {
  return {
    prs: utf8ToBytes(secret.reveal()),
    ci: lvCat(PROTOCOL, agentKey(binding)),
    // The claim id keeps this unique when a pairing is claimed again after a wrong PIN.
    sid: lvCat(binding.pairingId, binding.claimId),
  }
}

function claimantData(binding: HandshakeBinding): Uint8Array {
  return lvCat('claimant', binding.claimId, binding.accountId)
}

function machineData(binding: HandshakeBinding): Uint8Array {
  return lvCat('machine', agentKey(binding))
}

function agentKey(binding: HandshakeBinding): Uint8Array {
  const key = decodeBase64url(binding.agentPublicKey)
  if (key.length !== AGENT_KEY_BYTES) throw broken("the machine's public key has the wrong length")
  return key
}

function deriveKeys(inputs: CpaceInputs, k: Uint8Array, initiator: CpaceMessage, responder: CpaceMessage) {
  const isk = sessionKey(inputs.sid, k, initiator, responder)
  const key = (label: string) => hkdf(sha512, isk, utf8ToBytes(PROTOCOL), utf8ToBytes(label), KEY_BYTES)
  const confirmed = lvCat(PROTOCOL, inputs.sid, inputs.ci, transcript(initiator, responder))
  return {
    claimantTag: hmac(sha512, key('confirm claimant'), confirmed),
    machineTag: hmac(sha512, key('confirm machine'), confirmed),
    toMachine: key('claimant to machine'),
    toClaimant: key('machine to claimant'),
  }
}

function encodeMessage(step: Step, payload: Uint8Array): Uint8Array {
  return concatBytes(Uint8Array.of(HANDSHAKE_VERSION, step), lvCat(payload))
}

function decodeMessage(message: Uint8Array, step: Step, payloadBytes: number): Uint8Array {
  const [version, kind, length] = message
  if (version === undefined) throw broken('a message is empty')
  if (version !== HANDSHAKE_VERSION) {
    throw new PairingError('protocol', `The other side uses version ${version} of the pairing protocol`, {
      hint: `This side uses version ${HANDSHAKE_VERSION}; update whichever is older.`,
      details: { version },
    })
  }
  if (kind !== step) throw broken('a message came out of order')
  if (length !== payloadBytes || message.length !== 3 + payloadBytes) throw broken('a message has the wrong length')
  return message.slice(3)
}

function broken(what: string): PairingError {
  return new PairingError('protocol', `The pairing was stopped: ${what}`, { hint: 'Start the pairing again.' })
}

/** Compares in constant time. */
function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  let difference = a.length ^ b.length
  for (const [index, byte] of a.entries()) difference |= byte ^ (b[index] ?? 0)
  return difference === 0
}
