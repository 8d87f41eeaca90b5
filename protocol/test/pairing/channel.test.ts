import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  createClaimantChannel,
  createMachineChannel,
  MAX_FRAME_BYTES,
  type SealedChannel,
} from '../../src/pairing/channel.ts'
import type { ClaimantMessage, MachineMessage } from '../../src/wire/machines/pairing-messages.ts'
import { runHandshake } from './handshake-world.ts'

const FIRST = introduce(1)
const SECOND = introduce(2)

function openChannels(): {
  claimant: SealedChannel<ClaimantMessage, MachineMessage>
  machine: SealedChannel<MachineMessage, ClaimantMessage>
} {
  const keys = runHandshake()
  return { claimant: createClaimantChannel(keys.claimant), machine: createMachineChannel(keys.machine) }
}

function introduce(version: number): ClaimantMessage {
  const client = { signing: 'k'.repeat(43), sealing: `age1${'q'.repeat(58)}`, name: 'laptop of alice' }
  const clients = [{ ...client, addedAt: '2026-11-22T10:00:00Z' }]
  return { type: 'introduce', keyring: { accountId: `acc_${'0'.repeat(26)}`, version, clients } }
}

function closed(message: string): MachineMessage {
  return { type: 'closed', code: 'not-stored', message }
}

const forged = expect.objectContaining({ code: 'forged' })

describe('the sealed channel', () => {
  test('carries messages both ways, in order', () => {
    const { claimant, machine } = openChannels()
    expect(machine.open(claimant.seal(FIRST))).toEqual(FIRST)
    expect(claimant.open(machine.seal(closed('no')))).toEqual(closed('no'))
    expect(machine.open(claimant.seal(SECOND))).toEqual(SECOND)
    expect(machine.open(claimant.seal(FIRST))).toEqual(FIRST)
  })

  test('gives back any text unchanged', () => {
    const { claimant, machine } = openChannels()
    fc.assert(
      fc.property(fc.string({ unit: 'binary', maxLength: 5000 }), (text) => {
        expect(claimant.open(machine.seal(closed(text)))).toEqual(closed(text))
      }),
    )
  })

  test('notices a change of any byte, and still expects the true frame', () => {
    const { claimant, machine } = openChannels()
    const frame = claimant.seal(FIRST)
    for (let at = 0; at < frame.length; at += 1) {
      const changed = frame.with(at, (frame[at] ?? 0) ^ 0x10)
      expect(() => machine.open(changed), `byte ${at}`).toThrowError(
        expect.objectContaining({ code: at === 0 ? 'protocol' : 'forged' }),
      )
    }
    expect(machine.open(frame)).toEqual(FIRST)
  })

  test('refuses a repeated, a skipped and a returned frame', () => {
    const { claimant, machine } = openChannels()
    const [first, second] = [claimant.seal(FIRST), claimant.seal(SECOND)]
    expect(() => machine.open(second)).toThrowError(forged)
    machine.open(first)
    expect(() => machine.open(first)).toThrowError(forged)
    expect(() => claimant.open(second)).toThrowError(forged)
    expect(machine.open(second)).toEqual(SECOND)
  })

  test.each([0, 1, 16, 17])('refuses a frame of %i bytes', (length) => {
    const { machine } = openChannels()
    expect(() => machine.open(new Uint8Array(length).fill(1))).toThrowError(forged)
  })

  test('refuses a frame above the limit before it opens it', () => {
    const { machine } = openChannels()
    const refusal = expect.objectContaining({ code: 'too-large' })
    expect(() => machine.open(new Uint8Array(MAX_FRAME_BYTES + 1))).toThrowError(refusal)
  })

  test('carries a long message, and refuses what no mailbox would take', () => {
    const { claimant, machine } = openChannels()
    const long = closed('a'.repeat(1024 * 1024))
    const frame = machine.seal(long)
    expect(frame.length).toBeLessThanOrEqual(MAX_FRAME_BYTES)
    expect(claimant.open(frame)).toEqual(long)
    expect(() => machine.seal(closed('\u0001'.repeat(1024 * 1024)))).toThrowError(
      expect.objectContaining({ code: 'too-large' }),
    )
    // A refused message takes no place in the order.
    expect(claimant.open(machine.seal(closed('no')))).toEqual(closed('no'))
  })

  test('refuses an authentic message of an unknown kind, and ignores unknown fields', () => {
    const keys = runHandshake()
    const machine = createMachineChannel(keys.machine)
    const future = createMachineChannel({ ...keys.machine, send: keys.claimant.send })
    const sealed = (message: unknown) => future.seal(message as MachineMessage)
    expect(() => machine.open(sealed({ type: 'dance' }))).toThrowError(expect.objectContaining({ code: 'protocol' }))
    expect(() => machine.open(sealed({ type: 'introduce', keyring: 7 }))).toThrowError(
      expect.objectContaining({ code: 'protocol' }),
    )
    expect(machine.open(sealed({ ...FIRST, mood: 'fine' }))).toMatchObject(FIRST)
  })

  test('makes short messages equally long, and tells of long ones their magnitude only', () => {
    const { machine } = openChannels()
    expect(machine.seal(closed(''))).toHaveLength(machine.seal(closed('x'.repeat(200))).length)
    const sizes = new Set(Array.from({ length: 400 }, (_, i) => machine.seal(closed('x'.repeat(20_000 + i))).length))
    expect(sizes.size).toBeLessThanOrEqual(2)
    const long = machine.seal(closed('x'.repeat(100_000)))
    expect(long.length).toBeLessThan(100_000 * 1.13)
  })
})

test('what a relay sees holds neither the PIN nor what is said', () => {
  const { messages, claimant } = runHandshake({ claimantPin: 'QXZW', machinePin: 'QXZW' })
  const seen = [...messages, createClaimantChannel(claimant).seal(FIRST)]
    .map((bytes) => Buffer.from(bytes))
    .map((bytes) => bytes.toString('latin1') + bytes.toString('base64url') + bytes.toString('utf16le'))
    .join('\n')
  for (const hidden of ['QXZW', 'alice', 'introduce', 'acc_']) expect(seen).not.toContain(hidden)
})
