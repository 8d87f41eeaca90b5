import { createHash } from 'node:crypto'
import type { MeshRecord, RecordKind, SignedRecord } from '@muster/mesh/internal/records/record.ts'
import { signRecord } from '@muster/mesh/internal/records/record-codec.ts'
import { DEFAULT_STORE_LIMITS } from '@muster/mesh/internal/records/record-store.ts'
import { type Topic, topicName } from '@muster/mesh/internal/records/topics.ts'
import { validateRecord } from '@muster/mesh/internal/records/validate-record.ts'
import { createIdentity, type Identity, verifySignature } from '@muster/mesh/trust/identity.ts'
import type { Membership, PeerId } from '@muster/mesh/trust/membership.ts'
import { expect, test } from 'vitest'
import type { Validate } from './machine.ts'
import { CLUSTER } from './plan.ts'
import { falseGone } from './scenarios.ts'
import { createWorld, type World } from './world.ts'

const DIRECTORY: Topic = { name: 'directory' }
const WORKERS: Topic = { name: 'workers', cloud: 'a' }

/** A cluster with real keys, whose members check everything that comes in as on a real network. */
function guardedWorld(seed: number, verify = verifySignature) {
  const identities = new Map<PeerId, Identity>()
  const idOf = (name: string) => {
    const identity = createIdentity(createHash('sha256').update(name).digest())
    identities.set(identity.peer, identity)
    return identity.peer
  }
  const signAs = (peer: PeerId, record: MeshRecord, cluster = CLUSTER) => {
    const identity = identities.get(peer)
    if (identity === undefined) throw new Error(`no key of ${peer}`)
    return signRecord(record, cluster, identity)
  }
  const verdicts = new Map<string, number>()
  const members = new Map<PeerId, Membership>()
  const validate: Validate = (node, bytes, topic, at, perform) => {
    const insert = (signed: SignedRecord, of: Topic) => {
      const taken = node.member.take(signed, of, topic !== undefined, at)
      perform(taken.effects)
      return taken.result
    }
    const verdict = validateRecord(
      bytes,
      { isCertificateRequested: true, now: at.wall, ...(topic === undefined ? {} : { topic }) },
      {
        cluster: CLUSTER,
        verify,
        membershipOf: (peer) => members.get(peer) ?? 'no-certificate',
        store: { check: node.member.store.check, insert },
      },
    )
    const cause = verdict.verdict === 'ignore' || verdict.verdict === 'reject' ? ` ${verdict.cause}` : ''
    verdicts.set(`${verdict.verdict}${cause}`, (verdicts.get(`${verdict.verdict}${cause}`) ?? 0) + 1)
  }
  const seal = { sign: (record: MeshRecord) => signAs(record.owner, record), open: () => undefined, certificate: '' }
  const world = createWorld({ seed, workersPerCloud: 5, idOf, seal, validate, startWithinMs: 0 })
  world.advance(1)
  for (const node of world.nodes.values()) members.set(node.id, node.membership)
  return { world, idOf, signAs, verdicts }
}

function send(world: World, from: PeerId, topic: Topic, signed: SignedRecord): void {
  world.node(from).transport.publish(topicName(CLUSTER, topic), signed)
}

test('a record that its owner did not sign is accepted only if signature checks are off', { tags: ['slow'] }, () => {
  const addressAfterLie = (verify?: typeof verifySignature) => {
    const { world, idOf, signAs } = guardedWorld(92, verify)
    world.advance(30_000)
    const [hostile, proxy, user] = [idOf('a-worker-0'), idOf('a-proxy-0'), idOf('a-worker-1')]
    const payload = { cloud: 'a', address: '6.6.6.6', ports: [], health: 'passing' } as const
    const { bootId } = world.node(proxy)
    const slot = { owner: proxy, bootId, sequence: 1_000, kind: 'service', subject: 'proxy' } as const
    const lie = { ...slot, issuedAt: world.times(hostile).wall, ttlMs: 90_000, payload }
    send(world, hostile, DIRECTORY, signAs(hostile, lie))
    world.advance(5_000)
    return world.node(user).member.resolve('proxy', world.times(user))[0]?.address
  }
  expect(addressAfterLie(() => true)).toBe('6.6.6.6')
  expect(addressAfterLie()).toBe('10.0.0.1')
})

test('a hostile member changes nothing: floods, lies, replays, oversized records, those of other roles and clusters', {
  tags: ['slow'],
}, () => {
  const { world, idOf, signAs, verdicts } = guardedWorld(91)
  const [hostile, proxy, agent] = [idOf('a-worker-0'), idOf('a-proxy-0'), idOf('a-agent')]
  world.advance(30_000)
  const old = world.node(agent).member.store.get(proxy, 'presence', '')
  world.advance(200_000)
  world.notices.length = 0
  const wall = world.times(hostile).wall
  let sequence = 1_000_000
  const record = (kind: RecordKind, subject: string, payload: unknown, owner = hostile): MeshRecord => {
    sequence += 1
    const { bootId } = world.node(owner)
    return { owner, bootId, sequence, kind, subject, issuedAt: wall, ttlMs: 90_000, payload }
  }
  const stolen = { cloud: 'a', address: '6.6.6.6', ports: [{ name: 'http', port: 66 }], health: 'passing' } as const
  const ready = { cloud: 'a', state: 'ready', addresses: [] } as const
  const lie = signAs(hostile, record('service', 'proxy', stolen, proxy))
  if (old === undefined) throw new Error('no presence of the proxy')
  for (let round = 0; round < 20; round++) {
    send(world, hostile, DIRECTORY, lie)
    send(world, hostile, DIRECTORY, signAs(hostile, record('service', 'proxy', stolen)))
    send(world, hostile, DIRECTORY, { record: lie.record, bytes: new Uint8Array(600).fill(0x61) })
    send(world, hostile, DIRECTORY, old)
    send(world, hostile, DIRECTORY, signAs(hostile, record('presence', '', ready)))
    send(world, hostile, WORKERS, signAs(hostile, record('presence', '', ready), 'another'))
    for (let flood = 0; flood < 20; flood++)
      send(world, hostile, WORKERS, signAs(hostile, record('presence', '', ready)))
    for (const peer of world.nodes.keys()) {
      if (peer === hostile) continue
      const about = { reason: 'silent', bootId: world.node(peer).bootId, sequence: 1_000_000 } as const
      send(world, hostile, WORKERS, signAs(hostile, record('suspicion', peer, about)))
    }
    world.advance(5_000)
  }
  world.advance(60_000)

  expect(falseGone(world)).toEqual([])
  for (const node of world.nodes.values()) {
    const [first] = node.member.resolve('proxy', world.times(node.id))
    expect(first?.address).not.toBe('6.6.6.6')
    expect(node.member.store.ofOwner(hostile).length).toBeLessThanOrEqual(DEFAULT_STORE_LIMITS.maxPerOwner)
  }
  const refused = ['record-forged', 'wrong-role', 'wrong-topic', 'too-large'].map((cause) => `reject ${cause}`)
  for (const verdict of [...refused, 'ignore record-stale', 'ignore rate-limited']) {
    expect(verdicts.get(verdict), `${verdict} of ${[...verdicts.keys()].join(', ')}`).toBeGreaterThan(0)
  }
})
