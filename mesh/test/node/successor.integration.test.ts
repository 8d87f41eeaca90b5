import { encodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { signerOf } from '@muster/protocol/orders/party.ts'
import { withSuccession } from '@muster/protocol/orders/succession.ts'
import { expect, test } from 'vitest'
import { isOwnAgent } from '../../src/joining/create-joining.ts'
import type { Identity } from '../../src/trust/identity.ts'
import { publicKeyOf } from '../../src/trust/peer-id.ts'
import { agentA, coordinator, defineCluster, identityOf, seedOf } from '../trust/cluster.ts'
import { createNodeWorld, FORGED, type Machine, SERVED, slotOf } from './node-world.ts'

/* The key of a cluster's cloud agent is replaced while its machines run. */

const AGENT_ADDRESSES = [`/memory/${agentA.peer}`]
const [successor, thief] = [identityOf(40), identityOf(41)]
const signedByAgent = (next: Identity) =>
  withSuccession('', signerOf(seedOf(2)), encodeBase64url(publicKeyOf(next.peer)))
const issuerOf = ({ node }: Machine) => node.mesh.membership()?.issuer
const sees = ({ node }: Machine, other: Machine) =>
  node.mesh.members().some(({ peer, status }) => peer === other.identity.peer && status === 'alive')

function definitionFor({ peer }: Identity, version: number): string {
  const clouds = [{ name: 'a', agents: [{ peer, addresses: AGENT_ADDRESSES }] }]
  return defineCluster({ ...SERVED, clouds, version }).token
}

async function start() {
  const world = await createNodeWorld()
  const served = { successions: '' }
  const options = { readSuccessions: async () => served.successions }
  const head = await world.machine(30, slotOf('head'), options)
  const worker = await world.machine(31, slotOf('worker'), options)
  await world.pass(5_000)
  await world.coordinator.stop()
  await world.agent.stop()
  /** Starts an agent whose records have these machines. */
  const startAgent = (identity: Identity, version: number, recorded: readonly Machine[]) =>
    world.named(identity, {
      definition: definitionFor(identity, version),
      listensAt: AGENT_ADDRESSES,
      issuer: { isRecorded: ({ peer }) => recorded.some((one) => one.identity.peer === peer) },
    })
  return { world, served, options, head, worker, startAgent }
}

test('its machines follow it, find each other again, and then ignore the former key', async () => {
  const { world, served, head, worker, startAgent } = await start()
  served.successions = signedByAgent(successor)
  const agent = await startAgent(successor, 2, [head, worker])
  await world.pass(30_000)
  expect([head, worker].map(issuerOf)).toEqual([successor.peer, successor.peer])
  expect([sees(head, worker), sees(worker, head), sees(agent, worker)]).toEqual([true, true, true])

  await agent.stop()
  served.successions = signedByAgent(thief)
  await startAgent(thief, 3, [head, worker])
  await world.pass(20_000)
  expect([head, worker].map(issuerOf)).toEqual([successor.peer, successor.peer])
})

test('a certificate of the former key is renewed only for a machine in the records', async () => {
  const { world, served, head, worker, startAgent } = await start()
  served.successions = signedByAgent(successor)
  await startAgent(successor, 2, [head])
  await world.pass(20_000)
  expect([head, worker].map(issuerOf)).toEqual([successor.peer, agentA.peer])
})

test('a machine that got the new definition first trusts only its agent, even after a restart', async () => {
  const { world, served, options, head, startAgent } = await start()
  await head.node.acceptDefinition(definitionFor(successor, 2))
  await head.stop()
  served.successions = signedByAgent(thief)
  await startAgent(thief, 3, [head])
  const restarted = await world.machine(30, slotOf('head'), { ...options, storage: head.storage, token: FORGED })
  await world.pass(20_000)
  expect(restarted.node.mesh.phase().phase).not.toBe('member')
  await startAgent(successor, 2, [head])
  await world.pass(20_000)
  expect([restarted.node.mesh.phase().phase, issuerOf(restarted)]).toEqual(['member', successor.peer])
})

test("only the admitting agent may replace the owner's keys, and only while the definition lists it as one", () => {
  const definition = defineCluster(SERVED)
  expect(isOwnAgent(agentA.peer, agentA.peer, definition)).toBe(true)
  expect(isOwnAgent(agentA.peer, successor.peer, definition)).toBe(false)
  for (const { peer } of [coordinator, thief]) expect(isOwnAgent(peer, peer, definition)).toBe(false)
})
