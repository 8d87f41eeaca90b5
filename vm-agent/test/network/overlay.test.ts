import type { MeshTunnels, TunnelMember } from '@muster/mesh/mesh.ts'
import { createIdentity } from '@muster/mesh/trust/identity.ts'
import type { Membership } from '@muster/mesh/trust/membership.ts'
import { wireguardKeyOf } from '@muster/mesh/trust/wireguard-key.ts'
import { OVERLAY_INTERFACE, overlayAddress } from '@muster/protocol/network/addresses.ts'
import { yieldToEventLoop } from '@muster/runtime/async/yield-to-event-loop.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { expect, onTestFinished, test } from 'vitest'
import { agentAddressOf, type Route } from '../../src/network/control-sockets.ts'
import { CONTROL_PORT, type Datagram } from '../../src/network/datagrams.ts'
import { allowedAddressesOf, type LinkedPeer } from '../../src/network/device-config.ts'
import type { NetworkSession } from '../../src/network/network-session.ts'
import { createOverlay, type OverlayDeps } from '../../src/network/overlay.ts'
import { createPeerRegistry, type RegistryDeps } from '../../src/network/peer-registry.ts'
import { createNetworkRunner, type NetworkRunnerDeps } from '../../src/network/run-network.ts'
import { readSavedNetwork, type SavedNetwork } from '../../src/network/saved-network.ts'
import { DeviceError } from '../../src/network/wireguard-device.ts'
import { temporaryDirectory } from '../apply/tree-fixture.ts'

const network = {
  range: '198.18.0.0/15',
  port: 51_820,
  blocks: [
    { service: 'login', offset: 1, firstSlot: 0, size: 8 },
    { service: 'head', offset: 16, firstSlot: 0, size: 8 },
    { service: 'worker', cloud: 'a', offset: 32, firstSlot: 0, size: 8 },
    { service: 'worker', cloud: 'b', offset: 48, firstSlot: 0, size: 8 },
  ],
}
const services = [{ name: 'login' }, { name: 'head', ownsDemand: true }, { name: 'worker', kind: 'scalable' }]

let seeds = 0
function machineOf(service: string, slot: number, cloud = 'a'): TunnelMember {
  seeds += 1
  const { peer } = createIdentity(new Uint8Array(32).fill(seeds))
  const role = service === 'worker' ? 'worker' : service === 'head' ? 'demand-owner' : 'fixed'
  const validity = { cluster: 'c', issuer: 'i', issuedAt: 0, expiresAt: 2 ** 50 }
  return {
    member: { ...validity, peer, role, slot: { service, cloud, slot, generation: 1 } },
    presence: { issuedAt: 1, privateAddress: '10.0.0.7', publicAddress: '203.0.113.7', multiaddrs: [] },
  }
}
const [self, neighbor, other] = [machineOf('worker', 0), machineOf('worker', 1), machineOf('worker', 2)]
const [head, login, far] = [machineOf('head', 0), machineOf('login', 1), machineOf('worker', 1, 'b')]
const addressOf = ({ member }: TunnelMember) => overlayAddress(network, member.slot) ?? ''
const occupantOf = (machine: TunnelMember, generation = 1) => ({ address: addressOf(machine), generation })

/** The registry of a worker that sees a head and a login machine. */
function createRegistry(saved?: SavedNetwork, own = self, fixed = [head, login]) {
  const clock = createVirtualClock()
  const stateDirectory = temporaryDirectory()
  const expelled = new Set<string>()
  const mesh = { self: own.member.peer, membership: () => own.member, definition: () => ({ network, services }) }
  const tunnels = { members: () => fixed, isExpelled: ({ peer }: Membership) => expelled.has(peer) }
  const deps = { clock, log: silentLog, stateDirectory, mesh, tunnels, publicEndpoint: () => undefined }
  const registry = createPeerRegistry(deps as unknown as RegistryDeps, saved)
  const knows = (machine: TunnelMember) => registry.refresh()?.peers.has(addressOf(machine))
  return { clock, stateDirectory, mesh, expelled, registry, knows }
}

/** That worker's overlay, by default with a link to the head as its hub. */
async function startOverlay(own = self, fixed = [head, login]) {
  const { clock, mesh, expelled, registry } = createRegistry(undefined, own, fixed)
  const deleted = new Set<string>()
  const machines = [neighbor, other, head, login, far]
  const stop = new AbortController()
  let configured: ReadonlyMap<string, { readonly allowed: readonly string[] }> = new Map()
  const sent: Datagram[] = []
  let receive: (route: Route, from: string, datagram: Datagram) => void
  let handlers: Parameters<MeshTunnels['serve']>[0] | undefined
  const tunnels = {
    serve: (served: typeof handlers) => (handlers = served),
    introduction: () => undefined,
    verify: async ([index = 0]: Uint8Array) => machines[index],
    introduce: () => Promise.reject(new Error('unreachable')),
    findDeleted: async (members: Membership[]) => members.filter(({ peer }) => deleted.has(peer)),
  }
  const deps = {
    ...{ clock, random: createSeededRandom(1), log: silentLog, tunnels, onMeasured: () => undefined },
    mesh: { ...mesh, onChange: () => () => undefined },
    registry: { ...registry, save: async () => undefined },
    device: {
      observe: async () =>
        new Map([[wireguardKeyOf(head.member.peer), { allowed: [`${addressOf(head)}/32`], handshakeAt: clock.now() }]]),
      configure: async (peers: typeof configured) => (configured = peers),
    },
    readProcNet: () => `${OVERLAY_INTERFACE}: 0 0 0 0 0 0 0 0 0 0`,
    async openControlSockets(_: string, listener: typeof receive) {
      receive = listener
      const send = (route: Route, to: string, datagram: Datagram) => {
        sent.push(datagram)
        if (datagram.type === 'ping') queueMicrotask(() => receive(route, to, { ...datagram, type: 'pong' }))
      }
      return { send, knock: async () => false, sentCount: () => 0, close: () => undefined }
    },
  }
  const start = registry.refresh()
  if (start === undefined) throw new Error('the worker has no address')
  const ended = createOverlay(deps as unknown as OverlayDeps, start).run(stop.signal)
  onTestFinished(async () => {
    stop.abort()
    await ended.catch(() => undefined)
  })
  await yieldToEventLoop()
  const deliver = async (from: TunnelMember, datagram: Datagram, route: Route = 'direct') => {
    receive(route, addressOf(from), datagram)
    await yieldToEventLoop()
  }
  return {
    clock,
    deleted,
    expelled,
    deliver,
    sent,
    handlers,
    introduce: (machine: TunnelMember, from = machine) =>
      deliver(from, { type: 'introduce', introduction: Uint8Array.of(machines.indexOf(machine)) }, 'routed'),
    hasPeer: ({ member }: TunnelMember) => configured.has(wireguardKeyOf(member.peer)),
    allowedFrom: ({ member }: TunnelMember) => configured.get(wireguardKeyOf(member.peer))?.allowed,
  }
}

test('a worker becomes a peer only by an introduction from its own address, through the hub', async () => {
  const { introduce, hasPeer, handlers } = await startOverlay()
  for (const from of [other, login, far]) await introduce(neighbor, from)
  await expect(handlers?.introduced(neighbor)).rejects.toThrow('through the hub')
  expect(hasPeer(neighbor)).toBe(false)
  await introduce(neighbor)
  expect(hasPeer(neighbor)).toBe(true)
})

test('an expelled machine loses its key in WireGuard', async () => {
  const { introduce, hasPeer, expelled } = await startOverlay()
  expect(hasPeer(login)).toBe(true)
  expelled.add(login.member.peer)
  await introduce(neighbor)
  expect(hasPeer(login)).toBe(false)
})

test('only the hub can report a replacement, in a direct response, and only of a worker', async () => {
  const { introduce, deliver, hasPeer } = await startOverlay()
  await introduce(neighbor)
  const nonce = Buffer.from(createSeededRandom(1).bytes(8))
  const replaced = { type: 'replaced', nonce, occupants: [occupantOf(neighbor), occupantOf(login)] } as const
  await deliver(login, replaced)
  await deliver(head, replaced, 'routed')
  await deliver(head, { ...replaced, nonce: Buffer.alloc(8) })
  await deliver(head, { ...replaced, occupants: [occupantOf(neighbor, 0)] })
  expect(hasPeer(neighbor)).toBe(true)
  await deliver(head, replaced)
  await introduce(neighbor)
  expect([neighbor, login].map(hasPeer)).toEqual([false, true])
})

test.each([
  ['a worker without a hub', self, []],
  ['a head, even with a hub,', machineOf('head', 1), [head]],
])('%s keeps cutting off the workers that their cloud agent has deleted, and no others', async (_, own, fixed) => {
  const { clock, introduce, hasPeer, deleted } = await startOverlay(own, fixed)
  for (const worker of [neighbor, other]) await introduce(worker)
  await clock.advance(31_000)
  expect([neighbor, other].map(hasPeer)).toEqual([true, true])
  deleted.add(neighbor.member.peer)
  await clock.advance(31_000)
  await introduce(neighbor)
  expect([neighbor, other].map(hasPeer)).toEqual([false, true])
})

test('a head responds to a check with the workers that were replaced, and no others', async () => {
  const { introduce, deliver, sent } = await startOverlay(head, [])
  for (const worker of [neighbor, other]) await introduce(worker)
  const [nonce, former] = [Buffer.alloc(8), occupantOf(other, 0)]
  for (const occupants of [[occupantOf(other)], [former, occupantOf(neighbor)]])
    await deliver(neighbor, { type: 'check', nonce, occupants })
  expect(sent.filter(({ type }) => type === 'replaced')).toEqual([{ type: 'replaced', nonce, occupants: [former] }])
})

test('a private machine does not become the hub while the head is away', async () => {
  const { allowedFrom } = await startOverlay(self, [login])
  expect(allowedFrom(login)).toEqual(['240.18.0.2/32', '198.18.0.2/32'])
})

test('a worker that closes its link takes no other link with it', async () => {
  const { introduce, deliver, hasPeer } = await startOverlay()
  for (const worker of [neighbor, other]) await introduce(worker)
  await deliver(neighbor, { type: 'close' })
  await introduce(login)
  expect([neighbor, other].map(hasPeer)).toEqual([false, true])
})

test('a replaced worker stays refused while others are replaced, and after a restart', async () => {
  const { registry, stateDirectory } = createRegistry()
  registry.refresh([neighbor, other])
  registry.replace(occupantOf(neighbor))
  registry.replace(occupantOf(other))
  registry.refresh()
  expect([1, 2].map((generation) => registry.isReplaced(occupantOf(neighbor, generation)))).toEqual([true, false])
  expect(registry.isReplaced(occupantOf(far))).toBe(false)
  await registry.save()
  const restarted = createRegistry(await readSavedNetwork(stateDirectory))
  restarted.registry.refresh([neighbor])
  expect(restarted.knows(neighbor)).toBe(false)
})

test('a worker counts as replaced once the next one in its slot is known, which it cannot outlast', () => {
  const { registry } = createRegistry()
  const next = { ...other, member: { ...other.member, slot: { ...neighbor.member.slot, generation: 2 } } }
  registry.refresh([neighbor])
  registry.refresh([next])
  expect([1, 2].map((generation) => registry.isReplaced(occupantOf(neighbor, generation)))).toEqual([true, false])
  registry.forget(addressOf(neighbor))
  expect(registry.refresh([neighbor])?.peers.has(addressOf(neighbor))).toBe(false)
})

test('saved peers are trusted only by the machine that saved them', () => {
  const peers = [{ member: neighbor.member, statedAt: 1 }]
  const knowsWith = ({ member }: TunnelMember) =>
    createRegistry({ network, self: member, peers, replaced: [] }).knows(neighbor)
  expect([self, other].map(knowsWith)).toEqual([true, false])
})

test('a machine has a public address only if its service is public', () => {
  expect(createRegistry().registry.refresh()?.peers.get(addressOf(login))).not.toHaveProperty('publicAddress')
})

test('a public service gives no other service a public address', () => {
  const { mesh, registry } = createRegistry()
  mesh.definition = () => ({ network, services: services.map((one) => ({ ...one, isPublic: one.name === 'head' })) })
  const peers = registry.refresh()?.peers
  expect([head, login].map((one) => peers?.get(addressOf(one))?.publicAddress)).toEqual(['203.0.113.7', undefined])
})

test('only the hub may send from the addresses of other machines', () => {
  const linkedTo = (address: string) => ({ peer: { address }, link: { isUp: true } }) as LinkedPeer
  const hub = linkedTo('198.18.0.16')
  const allowed = (peer: LinkedPeer, gateway?: LinkedPeer) => allowedAddressesOf(peer, gateway, network.range)
  for (const gateway of [hub, undefined])
    expect(allowed(linkedTo('198.18.0.33'), gateway)).toEqual(['240.18.0.33/32', '198.18.0.33/32'])
  expect(allowed(hub, hub)).toContain(network.range)
})

test.each<[Route, string, number, string | undefined]>([
  ['direct', '240.18.0.16', CONTROL_PORT, '198.18.0.16'],
  ['routed', '198.18.0.16', CONTROL_PORT, '198.18.0.16'],
  ['direct', '240.18.0.16', 40_000, undefined],
  ['routed', '198.18.0.16', 40_000, undefined],
  ['direct', '198.18.0.16', CONTROL_PORT, undefined],
  ['routed', '10.18.0.16', CONTROL_PORT, undefined],
])('a %s datagram from %s, port %i, is from the agent at %s', (route, address, port, agent) => {
  expect(agentAddressOf({ address, port }, route, addressOf(self))).toBe(agent)
})

/** Runs a machine's network until it has failed to open its interface once. */
async function startRunner(own: TunnelMember) {
  const { clock, stateDirectory, mesh } = createRegistry(undefined, own)
  const failed = Promise.withResolvers<void>()
  let isForwarding: boolean | undefined
  const deps = { clock, log: silentLog, stateDirectory, publicEndpoint: () => undefined, onHealth: failed.resolve }
  const session = {
    mesh,
    wireguard: { tunnels: { members: () => [] } },
  }
  const runner = createNetworkRunner(
    deps as unknown as NetworkRunnerDeps,
    session as unknown as NetworkSession,
    async (_, spec) => {
      isForwarding = spec.isForwarding
      throw new DeviceError('no interface')
    },
  )
  const stop = new AbortController()
  const ended = runner.run(stop.signal)
  await Promise.race([failed.promise, ended])
  stop.abort()
  await ended.catch(() => undefined)
  return { isForwarding }
}

test("a worker does not forward other machines' packets", async () => {
  expect([(await startRunner(self)).isForwarding, (await startRunner(head)).isForwarding]).toEqual([false, true])
})

test.each([
  ['fails', false, false, 1],
  ['fails during an installation', false, true, 1],
  ['lacks a program', true, false, 1],
  ['lacks a program that is being installed', true, true, 0],
])(
  'an interface that %s is reported only if that is unexpected, and happens again',
  async (_, isMissing, isInstalling, count) => {
    const { clock, stateDirectory, mesh } = createRegistry()
    const stop = new AbortController()
    const counts: unknown[] = []
    const sleep = async () => {
      if (counts.push(runner.health()?.conditions.length) === 2) stop.abort()
    }
    const deps = {
      ...{ clock: { ...clock, sleep }, log: silentLog, stateDirectory },
      ...{ publicEndpoint: () => undefined, onHealth: () => undefined, isInstalling: () => isInstalling },
    }
    const runner = createNetworkRunner(
      deps as unknown as NetworkRunnerDeps,
      { mesh, wireguard: { tunnels: { members: () => [] } } } as unknown as NetworkSession,
      () => Promise.reject(new DeviceError('no interface', isMissing)),
    )
    await runner.run(stop.signal)
    expect(counts).toEqual([0, count])
  },
)
