import { createHash } from 'node:crypto'
import { decodeBase64url, encodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { createClaimantChannel } from '@muster/protocol/pairing/channel.ts'
import { type ClaimSession, createClaimSession, type SessionOutput } from '@muster/protocol/pairing/claim-session.ts'
import { confirmMachine, finishClaimant, startClaimant } from '@muster/protocol/pairing/handshake.ts'
import { Secret } from '@muster/protocol/secret.ts'
import type { Keyring } from '@muster/protocol/wire/accounts/keyring.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { describe, expect, test } from 'vitest'

const binding = {
  pairingId: 'pair_1',
  claimId: 'clm_1',
  accountId: 'acc_1',
  agentPublicKey: encodeBase64url(createHash('sha256').update('agent').digest()),
}
const keyring: Keyring = {
  accountId: 'acc_01hzzzzzzzzzzzzzzzzzzzzzzz',
  version: 1,
  clients: [
    {
      signing: binding.agentPublicKey,
      sealing: `age1${'q'.repeat(58)}`,
      name: 'laptop',
      addedAt: '2026-11-22T10:00:00Z',
    },
  ],
}
const random = createSeededRandom(5)
const optionsFor = (secret: string) => ({ binding, secret: new Secret(secret), random })

function replyIn(outputs: readonly SessionOutput[]): Uint8Array {
  const reply = outputs.find((output) => output.type === 'reply')
  if (reply === undefined) throw new Error('the machine did not reply')
  return decodeBase64url(reply.body)
}

/** Completes the handshake. Each message from the claimant arrives `times` times. */
function connect(session: ClaimSession, times: number) {
  const outputs: SessionOutput[] = []
  const deliver = (message: Uint8Array) => {
    const received: SessionOutput[] = []
    for (let time = 0; time < times; time++) received.push(...session.receive(encodeBase64url(message)))
    outputs.push(...received)
    return replyIn(received)
  }
  const started = startClaimant(optionsFor('BCDF'))
  const confirmed = confirmMachine(started.next, deliver(started.send))
  const keys = finishClaimant(confirmed.next, deliver(confirmed.send))
  return { channel: createClaimantChannel(keys), outputs }
}

describe('the machine in a claim', () => {
  test('processes a message only once if it is resent after a lost response', () => {
    const session = createClaimSession(optionsFor('BCDF'))
    const { channel, outputs } = connect(session, 2)
    expect(outputs.map((output) => output.type)).toEqual(['reply', 'reply', 'outcome'])
    const introduce = encodeBase64url(channel.seal({ type: 'introduce', keyring }))
    expect(session.receive(introduce)).toEqual([{ type: 'introduced', keyring }])
    expect(session.receive(introduce)).toEqual([])
  })

  test('ends the session when an older message is replayed', () => {
    const session = createClaimSession(optionsFor('BCDF'))
    const { channel } = connect(session, 1)
    const first = encodeBase64url(channel.seal({ type: 'introduce', keyring }))
    session.receive(first)
    session.receive(encodeBase64url(channel.seal({ type: 'introduce', keyring: { ...keyring, version: 2 } })))
    expect(session.receive(first)).toEqual([{ type: 'bad-message', reason: 'forged' }])
    const farewell = { type: 'closed', code: 'protocol', message: 'over' } as const
    expect(channel.open(decodeBase64url(session.seal(farewell)))).toEqual(farewell)
  })

  test('counts a wrong PIN once, however often the proof arrives', () => {
    const session = createClaimSession(optionsFor('BCDF'))
    const started = startClaimant(optionsFor('BCDG'))
    const { send } = confirmMachine(started.next, replyIn(session.receive(encodeBase64url(started.send))))
    const proof = encodeBase64url(send)
    const outputs = [...session.receive(proof), ...session.receive(proof)]
    expect(outputs).toMatchObject([{ type: 'outcome', outcome: 'wrong-pin' }])
  })
})
