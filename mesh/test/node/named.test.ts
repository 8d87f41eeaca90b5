import { expect, test } from 'vitest'
import { signAsOwner } from '../../simulator/owner.ts'
import { agentA, agentB, CONTENT } from '../trust/cluster.ts'
import { createNodeWorld, SERVED, slotOf } from './node-world.ts'

const CLOUDS = [
  { name: 'a', agents: [{ peer: agentA.peer, addresses: [`/memory/${agentA.peer}`] }] },
  { name: 'b', agents: [{ peer: agentB.peer, addresses: [`/memory/${agentB.peer}`] }] },
]

test('an agent named in a newer definition becomes a member as soon as it receives the definition', async () => {
  const world = await createNodeWorld()
  const agent = await world.named(agentB)
  await world.pass(2_000)
  expect(agent.node.mesh.phase().phase).toBe('refused')
  const { token } = signAsOwner({ ...CONTENT, ...SERVED, version: 2, clouds: CLOUDS })
  await world.coordinator.node.acceptDefinition(token)
  await agent.node.acceptDefinition(token)
  await world.pass(5_000)
  expect(agent.node.mesh.phase()).toEqual({ phase: 'member' })
  const seen = world.agent.node.mesh.members().find(({ peer }) => peer === agentB.peer)
  expect(seen).toMatchObject({ status: 'alive', role: 'cloud-agent', program: 'test 1.0' })
})

test('each change of a member’s state reaches the others, and an unchanged state is not traced again', async () => {
  const world = await createNodeWorld()
  const worker = await world.machine(30, slotOf('worker'))
  await world.pass(10_000)
  const { mesh } = world.agent.node
  const { peer: id } = worker.identity
  const updates = () => mesh.trace().filter(({ kind, peer }) => kind === 'presence' && peer === id).length
  expect(updates()).toBe(1)
  worker.node.setState('draining')
  await world.pass(5_000)
  expect(updates()).toBe(2)
  expect(mesh.members().find(({ peer }) => peer === id)?.isDraining).toBe(true)
  worker.node.setState('draining')
  await world.pass(100_000)
  expect(updates()).toBe(2)
})

test('the coordinator keeps the address of a connected worker, whose records it does not follow', async () => {
  const world = await createNodeWorld()
  const worker = await world.machine(30, slotOf('worker'))
  const seen = () => world.coordinator.node.mesh.members().find(({ peer }) => peer === worker.identity.peer)
  const expected = { status: 'alive', address: '10.0.0.30', program: 'test 1.0' }
  await world.pass(10_000)
  expect(seen()).toMatchObject(expected)
  await world.pass(12 * 60_000)
  expect(seen()).toMatchObject(expected)
})
