// @module-tag slow

import { type Log, silentLog } from '@muster/runtime/logging/log.ts'
import { describe, expect, test } from 'vitest'
import { type DefinitionContent, signAsOwner } from '../../simulator/owner.ts'
import { CERTIFICATE_TTL_MS, MAX_CLOCK_SKEW_MS, type PeerId } from '../../src/trust/membership.ts'
import { signRevocations } from '../../src/trust/revocation.ts'
import { agentA, CLUSTER, CONTENT, coordinator, START } from '../trust/cluster.ts'
import { createNodeWorld, FORGED, type Machine, type NodeWorld, SERVED, slotOf } from './node-world.ts'

const peersOf = (machine: Machine) => machine.node.mesh.members().map(({ peer }) => peer)
const isConnected = (machine: Machine, peer: PeerId) =>
  machine.node.mesh.members().some((view) => view.peer === peer && view.connection !== undefined)

async function withTwoWorkers(): Promise<{ world: NodeWorld; one: Machine; two: Machine }> {
  const world = await createNodeWorld()
  const one = await world.machine(30, slotOf('worker', 0))
  const two = await world.machine(31, slotOf('worker', 1))
  await world.pass(40_000)
  return { world, one, two }
}

describe('a certificate', () => {
  test('is renewed in time, and the others have the new one before the old one expires', async () => {
    const { world, one, two } = await withTwoWorkers()
    world.clock.jump(CERTIFICATE_TTL_MS * 0.8)
    await world.pass(120_000)
    world.clock.jump(CERTIFICATE_TTL_MS * 0.3)
    await world.pass(60_000)
    for (const machine of [one, two]) expect(machine.node.mesh.phase()).toEqual({ phase: 'member' })
    expect(peersOf(world.agent)).toEqual(expect.arrayContaining([one.identity.peer, two.identity.peer]))
    expect(one.node.mesh.trace().some(({ event }) => event === 'renewed')).toBe(true)
  })

  test('that has expired allows nothing but renewal, until the issuer is back', async () => {
    const { world, one } = await withTwoWorkers()
    const { storage } = world.agent
    world.hosts.kill(agentA.peer)
    world.clock.jump(CERTIFICATE_TTL_MS + MAX_CLOCK_SKEW_MS + 30_000)
    await world.pass(20_000)
    expect(one.node.mesh.phase().phase).toBe('lapsed')
    expect(one.node.mesh.counts().connectionsNow).toBe(0)
    expect(peersOf(world.coordinator)).not.toContain(one.identity.peer)
    world.agent = await world.named(agentA, { isIssuer: true, storage })
    await world.pass(700_000)
    expect(one.node.mesh.phase()).toEqual({ phase: 'member' })
    expect(one.node.mesh.counts().connectionsNow).toBeGreaterThan(0)
    expect(peersOf(world.coordinator)).toContain(one.identity.peer)
  })
})

test('a machine that restarts with its stored state needs neither token nor issuer', async () => {
  const { world, one, two } = await withTwoWorkers()
  world.hosts.kill(one.identity.peer)
  world.hosts.kill(agentA.peer)
  await world.pass(5_000)
  const again = await world.machine(30, slotOf('worker', 0), { storage: one.storage, token: FORGED })
  await world.pass(1_000)
  expect(again.node.mesh.phase()).toEqual({ phase: 'member' })
  await world.pass(40_000)
  expect(peersOf(again)).toContain(coordinator.peer)
  expect(isConnected(again, coordinator.peer) || isConnected(again, two.identity.peer)).toBe(true)
  expect(world.coordinator.node.mesh.members().find(({ peer }) => peer === one.identity.peer)?.status).toBe('alive')
})

test('a revoked member is cut off by all', async () => {
  const { world, one, two } = await withTwoWorkers()
  const list = await signRevocations({ cluster: CLUSTER, version: 1, now: START, peers: [one.identity.peer] }, agentA)
  await world.agent.node.acceptRevocations(list)
  await world.pass(10_000)
  for (const machine of [world.agent, world.coordinator, two]) {
    expect(peersOf(machine)).not.toContain(one.identity.peer)
    expect(machine.storage.documents().revocations).toEqual([list])
  }
  expect(one.node.mesh.counts().connectionsNow).toBe(0)
})

test('a server whose machine was deleted is forgotten by all, and never advertised to later members', async () => {
  const { world, one } = await withTwoWorkers()
  const [lost, next] = [await world.machine(40, slotOf('proxy')), await world.machine(41, slotOf('proxy', 1))]
  await world.pass(20_000)
  const namedBy = (machine: Machine) => machine.node.mesh.resolve('proxy').map(({ owner }) => owner)
  expect(namedBy(one).toSorted()).toEqual([lost.identity.peer, next.identity.peer].toSorted())
  world.hosts.kill(lost.identity.peer)
  await world.agent.node.expel(lost.identity.peer)
  await world.pass(2_000)
  expect(namedBy(one)).toEqual([next.identity.peer])
  const late = await world.machine(42, slotOf('worker', 2))
  const seen = new Set<string>()
  late.node.mesh.onChange(() => {
    for (const peer of namedBy(late)) seen.add(peer)
  })
  await world.pass(20_000)
  expect([...seen]).toEqual([next.identity.peer])
})

test('a new definition spreads to all members and is stored, and its new service is filled', async () => {
  const { world, one, two } = await withTwoWorkers()
  const content: DefinitionContent = { ...CONTENT, ...SERVED, version: 2 }
  const { token } = signAsOwner({
    ...content,
    services: [...content.services, { name: 'extra', kind: 'scalable', ownsDemand: false }],
  })
  await world.coordinator.node.acceptDefinition(token)
  await world.pass(5_000)
  for (const machine of [world.agent, one, two]) {
    expect(machine.node.mesh.definition()?.version).toBe(2)
    expect(machine.storage.documents().definition).toBe(token)
  }
  const extra = await world.machine(50, slotOf('extra'))
  await world.pass(5_000)
  expect(extra.node.mesh.phase()).toEqual({ phase: 'member' })
})

test('every refusal is counted, and each cause is logged once', async () => {
  const warnings: string[] = []
  const log: Log = {
    ...silentLog,
    warn: (fields) => void warnings.push(String(fields['cause'])),
  }
  const world = await createNodeWorld({ log })
  for (const number of [60, 61, 62]) {
    await world.machine(number, slotOf('worker'), { token: FORGED })
    await world.pass(2_000)
  }
  expect(world.agent.node.mesh.counts().recordsRefused.get('token-unknown')).toBe(3)
  expect(warnings.filter((cause) => cause === 'token-unknown')).toHaveLength(1)
})
