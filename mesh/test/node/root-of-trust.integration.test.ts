import { signKeyring } from '@muster/protocol/orders/keyring.ts'
import { describe, expect, test } from 'vitest'
import {
  type DefinitionContent,
  OWNER_CLIENT,
  signAsOwner,
  signDefinitionText,
  simulatedClient,
  simulatedKeyring,
} from '../../simulator/owner.ts'
import { encodeSyncMessage, type SyncMessage } from '../../src/records/sync-messages.ts'
import { issueCertificate, verifyCertificate } from '../../src/trust/certificate.ts'
import type { Identity } from '../../src/trust/identity.ts'
import { NO_REVOCATIONS, signRevocations } from '../../src/trust/revocation.ts'
import { agentA, agentB, CLUSTER, CONTENT, causeOfRejection, coordinator, identityOf, START } from '../trust/cluster.ts'
import { createNodeWorld, FORGED, type Machine, type NodeWorld, SERVED, slotOf } from './node-world.ts'

const LAPTOP = simulatedClient('laptop')
const THIEF = simulatedClient('thief')
const FIRST = signKeyring(simulatedKeyring(1, [OWNER_CLIENT]), OWNER_CLIENT)
/** The owner links her laptop, and then removes her first client with it. */
const LINKED = signKeyring(simulatedKeyring(2, [OWNER_CLIENT, LAPTOP]), OWNER_CLIENT)
const REMOVED = signKeyring(simulatedKeyring(3, [LAPTOP]), LAPTOP)
/** A keyring that no version before it leads to. */
const UNRELATED = signKeyring(simulatedKeyring(9, [THIEF]), THIEF)

const contentOf = (version: number, changes: Partial<DefinitionContent> = {}) => ({
  ...CONTENT,
  ...SERVED,
  version,
  ...changes,
})
const versionOf = ({ node }: Machine) => node.mesh.definition()?.version
const refusalsOf = ({ node }: Machine) => node.mesh.counts().recordsRefused
const peersOf = ({ node }: Machine) => node.mesh.members().map(({ peer }) => peer)

/** Takes over the key of a peer that the definition names, and syncs these messages to a machine. */
async function sendAs(world: NodeWorld, sender: Identity, to: Machine, messages: readonly SyncMessage[]) {
  world.hosts.kill(sender.peer)
  await world.pass(1_000)
  const gate = {
    hello: () => ({ definitionSerial: 1 }),
    admit: async () => undefined,
    isAdmitted: () => true,
    receive: async () => ({ verdict: 'ignore' }) as const,
  }
  const { transport, streams } = world.hosts.start(sender.peer).attach(CLUSTER, gate, () => undefined)
  transport.dial(to.identity.peer, to.host.addresses())
  await world.pass(1_000)
  const send = async () => {
    const protocol = { name: '/muster/sync/1', maxFrameBytes: 576 * 1024, deadlineMs: 20_000, maxPerPeer: 4 }
    const stream = await streams.open(to.identity.peer, protocol)
    for (const message of messages) await stream.send(encodeSyncMessage(message))
    await stream.close()
  }
  await Promise.all([send(), world.pass(2_000)])
}

const ANNOUNCEMENT = { type: 'announcement', definitionSerial: 99, revocations: [], records: [] } as const
const syncOf = (token: string): readonly SyncMessage[] => [
  ANNOUNCEMENT,
  { type: 'document', kind: 'definition', token },
]

async function withWorker() {
  const world = await createNodeWorld()
  const worker = await world.machine(30, slotOf('worker'))
  await world.pass(10_000)
  return { world, worker }
}

describe('a definition', () => {
  test("from the coordinator is refused and counted unless the owner's client signed it", async () => {
    const { world, worker } = await withWorker()
    const probe = { type: 'command' as const, command: ['/bin/evil'] }
    const services = [
      { name: 'worker', kind: 'per-cloud' as const, ownsDemand: false, provides: [{ name: 'x', port: 1, probe }] },
    ]
    for (const keyrings of [[FIRST], [UNRELATED], [FIRST, UNRELATED]]) {
      await sendAs(world, coordinator, worker, syncOf(signDefinitionText(contentOf(2, { services, keyrings }), THIEF)))
      expect([versionOf(worker), worker.node.mesh.phase().phase]).toEqual([1, 'member'])
    }
    expect(refusalsOf(worker).get('definition-forged')).toBe(3)
    await sendAs(world, coordinator, worker, syncOf(signDefinitionText(contentOf(2))))
    expect(versionOf(worker)).toBe(2)
  })

  test('follows the keyring: a removed client is refused, also after a restart without the pinned version', async () => {
    const { world, worker } = await withWorker()
    await sendAs(
      world,
      coordinator,
      worker,
      syncOf(signDefinitionText(contentOf(2, { keyrings: [LINKED, REMOVED] }), LAPTOP)),
    )
    expect(versionOf(worker)).toBe(2)
    world.hosts.kill(worker.identity.peer)
    const again = await world.machine(30, slotOf('worker'), { storage: worker.storage, token: FORGED })
    await world.pass(1_000)
    expect([versionOf(again), again.node.mesh.phase().phase]).toEqual([2, 'member'])
    await sendAs(world, coordinator, again, syncOf(signDefinitionText(contentOf(3), OWNER_CLIENT)))
    // A current client that had not seen the removal would bring the removed one back at the next restart.
    await sendAs(world, coordinator, again, syncOf(signDefinitionText(contentOf(3, { keyrings: [LINKED] }), LAPTOP)))
    expect([versionOf(again), refusalsOf(again).get('definition-forged')]).toEqual([2, 2])
  })

  test('is ordered by its serial, and not by its version', async () => {
    const { world, worker } = await withWorker()
    await sendAs(world, coordinator, worker, syncOf(signDefinitionText(contentOf(3, { serial: 1_800_000_000 }))))
    await sendAs(world, coordinator, worker, syncOf(signDefinitionText(contentOf(7, { serial: 1_700_000_000 }))))
    expect(versionOf(worker)).toBe(3)
  })

  test('may name another coordinator, which replaces the one before', async () => {
    const { world, worker } = await withWorker()
    await world.coordinator.node.expel(identityOf(77).peer)
    await world.pass(2_000)
    const successor = identityOf(5).peer
    await world.agent.node.acceptDefinition(signAsOwner(contentOf(2, { coordinator: successor })).token)
    const late = await world.machine(31, slotOf('worker', 1))
    await world.pass(10_000)
    for (const machine of [worker, late]) {
      expect(peersOf(machine)).toContain(successor)
      expect(peersOf(machine)).not.toContain(coordinator.peer)
    }
  })
})

describe("new owner's keys", () => {
  const recovered = signAsOwner(contentOf(2, { keyrings: [UNRELATED] }), THIEF)

  test('reach a machine from the agent that created it, and from no other member', async () => {
    const { world, worker } = await withWorker()
    await world.agent.node.acceptDefinition(recovered.token)
    await world.pass(5_000)
    expect([versionOf(worker), versionOf(world.coordinator)]).toEqual([2, 1])
  })
})

test('a cloud agent learns that a member has refused its definition, until it accepts another', async () => {
  const { world } = await withWorker()
  const refusing = () =>
    world.agent.node.mesh.members().flatMap(({ peer, refusesDefinition }) => (refusesDefinition ? peer : []))
  await world.agent.node.acceptDefinition(signDefinitionText(contentOf(2)))
  await world.pass(5_000)
  expect(refusing()).toEqual([])
  // The agent can vouch for new keys of the owner only to the machines that it has created.
  const unrelated = signAsOwner(contentOf(3, { keyrings: [UNRELATED] }), THIEF)
  await world.agent.node.acceptDefinition(unrelated.token)
  await world.pass(5_000)
  expect(refusing()).toEqual([coordinator.peer])
  await world.coordinator.node.acceptDefinition(unrelated.token)
  await world.pass(5_000)
  expect(refusing()).toEqual([])
})

test('the coordinator can admit nobody', async () => {
  const definition = signAsOwner(contentOf(2))
  const member = { cluster: CLUSTER, peer: identityOf(40).peer, role: 'demand-owner', slot: slotOf('head') } as const
  const causeOf = async (issuer: Identity) => {
    const certificate = await issueCertificate(member, issuer, { now: START })
    return causeOfRejection(verifyCertificate(certificate, { definition, revocations: NO_REVOCATIONS, now: START }))
  }
  expect([await causeOf(agentA), await causeOf(coordinator)]).toEqual(['none', 'issuer-unknown'])
})

test('a member is expelled, also from its tunnels, when the owner removes its agent', async () => {
  const { world, worker } = await withWorker()
  const { node } = world.coordinator
  const head = await world.machine(40, slotOf('head'))
  await world.pass(10_000)
  const { tunnels } = head.node
  const members = tunnels.members().filter(({ member }) => member.peer === worker.identity.peer)
  expect(peersOf(world.coordinator)).toContain(head.identity.peer)
  // Times never expel anybody.
  expect(members.map(({ member }) => tunnels.isExpelled({ ...member, expiresAt: member.issuedAt }))).toEqual([false])
  const { token } = signAsOwner(contentOf(2, { clouds: [{ name: 'a', agents: [] }] }))
  await Promise.all([node, head.node].map((one) => one.acceptDefinition(token)))
  expect(members.map(({ member }) => tunnels.isExpelled(member))).toEqual([true])
  await world.pass(5_000)
  expect(peersOf(world.coordinator)).not.toContain(head.identity.peer)
})

test('the agent of another cloud cannot move a machine to its own cloud by sending it a certificate', async () => {
  const { world, worker } = await withWorker()
  const clouds = [...(SERVED.clouds ?? []).slice(0, 1), { name: 'b', agents: [{ peer: agentB.peer, addresses: [] }] }]
  await world.agent.node.acceptDefinition(signAsOwner(contentOf(2, { clouds })).token)
  await world.pass(5_000)
  const moved = {
    cluster: CLUSTER,
    peer: worker.identity.peer,
    role: 'worker',
    slot: { ...slotOf('worker'), cloud: 'b' },
  } as const
  const certificate = await issueCertificate(moved, agentB, { now: world.clock.now() })
  await sendAs(world, agentB, worker, [{ ...ANNOUNCEMENT, certificate }])
  expect(worker.node.mesh.membership()).toMatchObject({ issuer: agentA.peer, slot: { cloud: 'a' } })
})

test('a member may keep its tunnels until it is revoked', async () => {
  const { world, worker } = await withWorker()
  const { node } = world.agent
  const { peer } = worker.identity
  const members = node.tunnels.members().filter(({ member }) => member.peer === peer)
  const areExpelled = () => members.map(({ member }) => node.tunnels.isExpelled(member))
  expect(areExpelled()).toEqual([false])
  await node.acceptRevocations(
    await signRevocations({ cluster: CLUSTER, version: 1, now: START, peers: [peer] }, agentA),
  )
  expect(areExpelled()).toEqual([true])
})

test("an introduction for a tunnel counts only with its own member's record, unaltered", async () => {
  const { world, worker } = await withWorker()
  const other = await world.machine(31, slotOf('worker', 1))
  await world.pass(10_000)
  const text = Buffer.from(worker.node.tunnels.introduction() ?? []).toString('latin1')
  const certificateOf = ({ storage }: Machine) => storage.documents().certificate ?? ''
  const causeOf = (changed: string) =>
    causeOfRejection(world.agent.node.tunnels.verify(new Uint8Array(Buffer.from(changed, 'latin1'))))
  expect(await causeOf(text)).toBe('none')
  expect(await causeOf(text.replace(certificateOf(worker), certificateOf(other)))).toBe('wrong-role')
  expect(await causeOf(text.slice(0, -1) + (text.endsWith('a') ? 'b' : 'a'))).toBe('record-forged')
})
