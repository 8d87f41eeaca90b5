import { describe, expect, it } from 'vitest'
import { createMemoryJournal } from '../../simulator/issuer-journal.ts'
import {
  createJoinRequest,
  decodeJoinResponse,
  encodeJoinRequest,
  verifyJoinResponse,
} from '../../src/trust/join-messages.ts'
import { hashToken, type TokenEntry } from '../../src/trust/join-token.ts'
import { addRevocations, NO_REVOCATIONS, signRevocations, verifyRevocations } from '../../src/trust/revocation.ts'
import { agentA, agentB, CLUSTER, causeOfRejection, identityOf, START } from './cluster.ts'

import {
  definition,
  expected,
  first,
  MINUTE,
  newToken,
  nonce,
  openBench,
  outcomeOf,
  SLOT,
  second,
} from './join-bench.ts'

describe('Joining with a token', () => {
  it('makes the machine a member in the slot of the token', async () => {
    const bench = await openBench()
    const response = await bench.request(await newToken(bench))
    const joined = await verifyJoinResponse(response, { ...expected, peer: first.peer, nonce, now: START })
    expect(joined.membership).toMatchObject({ peer: first.peer, role: 'worker', slot: SLOT, issuer: agentA.peer })
    expect(joined.definition).toEqual(definition)
    expect(bench.refusals.totals().size).toBe(0)
  })

  it("persists the token's use before responding", async () => {
    const entries: TokenEntry[] = []
    let release: () => void = () => undefined
    const stored = new Promise<void>((resolve) => {
      release = resolve
    })
    const bench = await openBench({
      load: async () => [],
      async append(entry) {
        if (entry.type === 'used') await stored
        entries.push(entry)
      },
    })
    let responded = false
    const token = await newToken(bench)
    const response = bench.request(token).then((value) => {
      responded = true
      return value
    })
    for (let turn = 0; turn < 200; turn++) await new Promise((resolve) => setImmediate(resolve))
    expect([responded, entries.map((entry) => entry.type)]).toEqual([false, ['issued']])
    release()
    expect(outcomeOf(await response)).toBe('admitted')
    expect(entries[1]).toEqual({ type: 'used', hash: hashToken(token), peer: first.peer, usedAt: START })
  })

  it('only stores the hash of a token', async () => {
    const journal = createMemoryJournal()
    const bench = await openBench(journal)
    const token = await newToken(bench)
    await bench.request(token)
    expect(JSON.stringify(await journal.load())).not.toContain(token)
    expect(token).toMatch(/^[A-Za-z0-9_-]{43}$/)
  })

  it('responds to the same peer again, in case the first response was lost, but to no other peer', async () => {
    const bench = await openBench()
    const token = await newToken(bench)
    expect(outcomeOf(await bench.request(token))).toBe('admitted')
    expect(outcomeOf(await bench.request(token))).toBe('admitted')
    expect(outcomeOf(await bench.request(token, second))).toBe('token-used')
    bench.now += 15 * MINUTE
    expect(outcomeOf(await bench.request(token))).toBe('token-used')
    expect(bench.refusals.totals()).toEqual(new Map([['token-used', 2]]))
  })

  it('admits only one of many peers that present a token at the same time', async () => {
    const bench = await openBench()
    const token = await newToken(bench)
    const peers = Array.from({ length: 8 }, (_, index) => identityOf(100 + index))
    const outcomes = (await Promise.all(peers.map((peer) => bench.request(token, peer)))).map(outcomeOf)
    expect(outcomes.filter((outcome) => outcome === 'admitted')).toHaveLength(1)
    expect(outcomes.filter((outcome) => outcome === 'token-used')).toHaveLength(7)
  })

  it('remembers the use after a restart, also with a compacted journal', async () => {
    const journal = createMemoryJournal()
    const before = await openBench(journal)
    const token = await newToken(before)
    await before.request(token)
    for (const entries of [await journal.load(), before.issuer.entries()]) {
      const after = await openBench(createMemoryJournal(entries))
      expect(outcomeOf(await after.request(token, second))).toBe('token-used')
      expect(outcomeOf(await after.request(token))).toBe('admitted')
    }
  })

  it('writes the lines of concurrent requests one after the other', async () => {
    let writing = 0
    let most = 0
    const bench = await openBench({
      load: async () => [],
      async append() {
        writing += 1
        most = Math.max(most, writing)
        for (let turn = 0; turn < 5; turn++) await new Promise((resolve) => setImmediate(resolve))
        writing -= 1
      },
    })
    const slots = Array.from({ length: 10 }, (_, slot) => ({ ...SLOT, slot }))
    const tokens = await Promise.all(slots.map((slot) => newToken(bench, slot)))
    const endpoints = await Promise.all(tokens.map((token, index) => bench.request(token, identityOf(100 + index))))
    expect(endpoints.map(outcomeOf)).toEqual(slots.map(() => 'admitted'))
    expect(most).toBe(1)
  })

  it('reserves a token for its peer when the journal failed, as the use may have been written', async () => {
    let isBroken = true
    const entries: TokenEntry[] = []
    const bench = await openBench({
      load: async () => [],
      async append(entry) {
        if (entry.type === 'used' && isBroken) throw new Error('No space left on device')
        entries.push(entry)
      },
    })
    const token = await newToken(bench)
    expect(await bench.request(token)).toEqual({ outcome: 'refused', cause: 'try-later', retryAfterMs: 5000 })
    expect(outcomeOf(await bench.request(token, second))).toBe('token-used')
    isBroken = false
    expect(outcomeOf(await bench.request(token))).toBe('admitted')
    expect(entries.filter((entry) => entry.type === 'used')).toHaveLength(1)
  })

  it('refuses a token that is unknown, expired, voided or of another cluster', async () => {
    const bench = await openBench()
    expect(outcomeOf(await bench.request('x'.repeat(43)))).toBe('token-unknown')
    const voided = await newToken(bench)
    const token = await newToken(bench)
    expect(outcomeOf(await bench.request(voided))).toBe('token-unknown')
    expect(outcomeOf(await bench.request(token, first, { cluster: 'clu_other' }))).toBe('token-other-cluster')
    const foreign = {
      hash: hashToken('y'.repeat(43)),
      cluster: 'clu_other',
      role: 'worker',
      slot: SLOT,
      expiresAt: START + MINUTE,
    } as const
    const other = await openBench(createMemoryJournal([{ type: 'issued', token: foreign }]))
    expect(outcomeOf(await other.request('y'.repeat(43)))).toBe('token-other-cluster')
    bench.now += 60 * MINUTE
    expect(outcomeOf(await bench.request(token))).toBe('token-expired')
  })

  it('refuses a second machine for the same slot and generation, and the old one after it was replaced', async () => {
    const bench = await openBench()
    const token = await newToken(bench)
    await bench.request(token)
    expect(await causeOfRejection(newToken(bench))).toBe('duplicate-slot')
    const next = await newToken(bench, { ...SLOT, generation: 2 })
    expect(outcomeOf(await bench.request(next, second))).toBe('admitted')
    expect(outcomeOf(await bench.request(token))).toBe('slot-superseded')
    expect(await causeOfRejection(newToken(bench))).toBe('slot-superseded')
  })

  it("issues tokens only for the issuer's own cloud and for defined services", async () => {
    const bench = await openBench()
    expect(await causeOfRejection(newToken(bench, { ...SLOT, cloud: 'b' }))).toBe('issuer-unknown')
    expect(await causeOfRejection(newToken(bench, { ...SLOT, service: 'unknown' }))).toBe('wrong-role')
  })

  it("refuses a peer that cannot prove its key, addresses another issuer, or uses another peer's connection", async () => {
    const bench = await openBench()
    const right = await newToken(bench)
    const input = { cluster: CLUSTER, issuer: agentA.peer, kind: 'join' as const, right, nonce }
    const request = createJoinRequest(input, first)
    const response = async (value: typeof request, remote = value.peer) =>
      outcomeOf(decodeJoinResponse(await bench.issuer.respond(encodeJoinRequest(value), remote)))
    expect(await response({ ...request, peer: second.peer })).toBe('bad-proof')
    expect(await response({ ...request, nonce: new Uint8Array(16) })).toBe('bad-proof')
    expect(await response({ ...request, instance: 'i-1' })).toBe('bad-proof')
    expect(await response(createJoinRequest({ ...input, issuer: agentB.peer }, first))).toBe('bad-proof')
    expect(await response(request, second.peer)).toBe('wrong-peer')
    expect(await response(request)).toBe('admitted')
  })

  it('runs the approval check before it uses the token, and keeps the token when the check fails', async () => {
    const seen: unknown[] = []
    let reply: () => Promise<'not-approved' | undefined> = async () => 'not-approved'
    const bench = await openBench(createMemoryJournal(), {
      approve(applicant) {
        seen.push(applicant)
        return reply()
      },
    })
    const token = await newToken(bench)
    expect(outcomeOf(await bench.request(token, first, { instance: 'i-1' }))).toBe('not-approved')
    expect(seen).toEqual([{ peer: first.peer, role: 'worker', slot: SLOT, instance: 'i-1' }])
    reply = () => Promise.reject(new Error('the cloud does not answer'))
    expect(outcomeOf(await bench.request(token))).toBe('try-later')
    reply = async () => undefined
    expect(outcomeOf(await bench.request(token, second))).toBe('admitted')
  })

  it('admits no revoked peer', async () => {
    const bench = await openBench()
    const token = await newToken(bench)
    await bench.request(token)
    const list = await signRevocations({ cluster: CLUSTER, version: 1, now: START, peers: [first.peer] }, agentA)
    bench.revocations = addRevocations(NO_REVOCATIONS, await verifyRevocations(list, definition))
    expect(outcomeOf(await bench.request(token))).toBe('certificate-revoked')
  })
})
