import { expect, test } from 'vitest'
import { REFRESH_INTERVAL_MS } from '../../src/records/record.ts'
import { topicName } from '../../src/records/topics.ts'
import type { PeerId } from '../../src/trust/membership.ts'
import { DIRECTORY, PRESENCE, recordOf, SERVICE, sign } from '../records/records.ts'
import { CLUSTER, identityOf } from '../trust/cluster.ts'
import { createNodeWorld, type Machine, type NodeWorld, slotOf } from './node-world.ts'

/** Impersonates a machine with its key and certificate, ignores all rules, and sends whatever the test specifies. */
function takeOver(world: NodeWorld, victim: Machine) {
  return pretend(world, victim, victim.identity.peer)
}

/** Presents a machine's certificate on a connection that is authenticated with the given key. */
async function pretend(world: NodeWorld, victim: Machine, key: PeerId) {
  const { certificate } = victim.storage.documents()
  if (certificate === undefined) throw new Error('the victim is no member')
  const host = world.hosts.start(key)
  const gate = {
    hello: () => ({ certificate, definitionSerial: 1 }),
    admit: async () => undefined,
    isAdmitted: () => true,
    receive: async () => ({ verdict: 'ignore' }) as const,
  }
  const { transport } = host.attach(CLUSTER, gate, () => undefined)
  const { agent } = world
  transport.dial(agent.identity.peer, agent.host.addresses())
  await world.pass(1_000)
  return (bytes: Uint8Array) => transport.publish(topicName(CLUSTER, DIRECTORY), { record: recordOf(), bytes })
}

test("a hostile member cannot change others' records, and each attempt is refused and counted", async () => {
  const world = await createNodeWorld()
  const worker = await world.machine(30, slotOf('worker', 0))
  const proxy = await world.machine(40, slotOf('proxy'))
  const victim = await world.machine(31, slotOf('worker', 1))
  await world.pass(30_000)
  const send = await takeOver(world, victim)
  const now = world.clock.now()
  const lie = { ...SERVICE, address: '6.6.6.6' }
  const mine = { owner: victim.identity.peer, bootId: now, issuedAt: now }
  const ofProxy = { owner: proxy.identity.peer, bootId: now, issuedAt: now, payload: lie }
  send(sign(recordOf(ofProxy), victim.identity).bytes)
  send(sign(recordOf({ ...mine, payload: lie }), victim.identity).bytes)
  send(sign(recordOf({ ...mine, kind: 'presence', subject: '', payload: PRESENCE }), victim.identity).bytes)
  send(sign(recordOf({ ...mine, owner: identityOf(99).peer }), identityOf(99)).bytes)
  send(new Uint8Array(2_000))
  send(new Uint8Array(100))
  await world.pass(REFRESH_INTERVAL_MS)
  const refused = world.agent.node.mesh.counts().recordsRefused
  for (const cause of [
    'record-forged',
    'wrong-role',
    'wrong-topic',
    'no-certificate',
    'too-large',
    'malformed',
  ] as const) {
    expect(refused.get(cause), cause).toBe(1)
  }
  expect(worker.node.mesh.resolve('proxy').map(({ address }) => address)).toEqual(['10.0.0.40'])
})

test("a peer that presents another's certificate is refused, and its messages reach nobody", async () => {
  const world = await createNodeWorld()
  const worker = await world.machine(30, slotOf('worker', 0))
  const victim = await world.machine(31, slotOf('worker', 1))
  await world.pass(30_000)
  const thief = identityOf(98)
  const send = await pretend(world, victim, thief.peer)
  send(sign(recordOf({ owner: victim.identity.peer }), thief).bytes)
  await world.pass(REFRESH_INTERVAL_MS)
  const { agent } = world
  expect(agent.node.mesh.counts().recordsRefused.get('certificate-other-peer')).toBeGreaterThan(0)
  expect(agent.node.mesh.counts().recordsRefused.get('record-forged')).toBeUndefined()
  for (const { node } of [agent, worker]) {
    expect(node.mesh.members().map(({ peer }) => peer)).not.toContain(thief.peer)
  }
})
