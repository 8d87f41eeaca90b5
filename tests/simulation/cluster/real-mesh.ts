import type { InstanceRecord } from '@muster/cloud-agent/lifecycle/instance-record.ts'
import { isKind } from '@muster/mesh/internal/records/record-codec.ts'
import type { MemberView, PeerId } from '@muster/mesh/mesh.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { createWorld, type World } from '../mesh/world.ts'
import type { ClusterMesh, ClusterMeshOptions } from './cluster-mesh.ts'
import { createMeshViews } from './mesh-views.ts'
import type { Site } from './site.ts'

const COORDINATOR = 'coordinator'
const COORDINATOR_DIES_AFTER_MS = 60_000

/** A simulated machine that runs a mesh member. */
interface Node {
  readonly id: PeerId
  readonly record: InstanceRecord
  isFrozen: boolean
  isDraining: boolean
}

/**
 * Runs the real mesh core (records, gossip, dialing and failure detector) on every machine and agent, with the
 * cluster's partitions and message loss. With odd seeds, the coordinator crashes after the first minute.
 */
export function createRealMesh(options: ClusterMeshOptions): ClusterMesh {
  const { seed, sites, travel } = options
  const starts = ({ role }: { readonly role: string }) => role === 'coordinator' || role === 'cloud-agent'
  const mesh = createWorld({ seed, clouds: sites.map(({ name }) => name), workersPerCloud: 0, starts })
  mesh.network.links.setLoss(travel.lost)
  if (seed % 2 === 1) mesh.later(COORDINATOR_DIES_AFTER_MS, () => mesh.kill(COORDINATOR, 'crashed'))
  const views = createMeshViews(mesh)
  let head: PeerId | undefined
  const onJoin = (id: PeerId, view: MemberView) => {
    views.admit(id, view, agentOf(view.slot.cloud))
    if (view.role !== 'demand-owner') return
    head = id
    mesh.skew(id, options.headAheadMs)
  }
  const followers = sites.map((site) => createFollower(mesh, site, options.random, onJoin))
  const followCuts = createCuts(mesh, options)
  return {
    step(ms) {
      for (const follow of followers) follow()
      followCuts()
      mesh.advance(ms)
      mesh.notices.length = 0
      views.outdate()
      for (const { name, world } of sites) world.meshView = views.of(agentOf(name))
    },
    viewOfHead: () => views.of(head),
    viewOfAgent: (cloud) => views.of(agentOf(cloud)),
  }
}

function agentOf(cloud: string): PeerId {
  return `${cloud}-agent`
}

/** @returns a function that starts, freezes and stops members to match the state of their machines and their agent */
function createFollower(
  mesh: World,
  site: Site,
  random: Random,
  onJoin: (id: PeerId, view: MemberView) => void,
): () => void {
  const { world } = site
  /** Keyed by record name, until the record is removed. */
  const nodes = new Map<string, Node>()
  let deaths = 0
  const start = (record: InstanceRecord) => {
    const view = site.memberOf(record)
    const id = mesh.add(view.role, view.slot)
    onJoin(id, view)
    nodes.set(record.name, { id, record, isFrozen: false, isDraining: false })
  }
  const follow = (node: Node) => {
    const { id, record } = node
    const { life, hasLeft } = mesh.node(id)
    if (life === 'up' && !hasLeft) followMachine(mesh, node, site, random)
    if (world.state.records.has(record.name)) return
    mesh.dispatch(agentOf(site.name), { type: 'confirmed-gone', peer: id })
    nodes.delete(record.name)
  }
  return () => {
    if (world.crashes > deaths && mesh.nodes.has(agentOf(site.name))) mesh.restart(agentOf(site.name))
    deaths = world.crashes
    if (site.aheadMs !== 0 && mesh.nodes.get(agentOf(site.name))?.skewMs === 0)
      mesh.skew(agentOf(site.name), site.aheadMs)
    for (const record of world.state.records.values()) {
      if (record.peer !== undefined && !nodes.has(record.name)) start(record)
    }
    for (const node of nodes.values()) follow(node)
  }
}

function followMachine(mesh: World, node: Node, { world }: Site, random: Random): void {
  const { id, record } = node
  const { goneAt = 0, silentUntil = 0, state } = world.machineOf(record.name) ?? {}
  const isFrozen = goneAt > world.now && silentUntil > world.now
  if (!isFrozen && !world.isMember(record)) {
    // Some clouds shut a machine down gracefully, and others power it off.
    if (state === 'ending' && random.fraction() < 0.5) mesh.leave(id)
    else mesh.kill(id, 'silent')
    return
  }
  if (isFrozen !== node.isFrozen) mesh[isFrozen ? 'freeze' : 'thaw'](id)
  node.isFrozen = isFrozen
  const isDraining = world.state.records.get(record.name)?.phase !== 'joined'
  if (!isFrozen && isDraining !== node.isDraining) stateDraining(mesh, node, isDraining)
}

function stateDraining(mesh: World, node: Node, isDraining: boolean): void {
  const record = mesh.node(node.id).member.store.get(node.id, 'presence', '')?.record
  if (record === undefined || !isKind(record, 'presence')) return
  const payload = { ...record.payload, state: isDraining ? 'draining' : 'ready' } as const
  mesh.dispatch(node.id, { type: 'state', statement: { kind: 'presence', subject: '', payload } })
  node.isDraining = isDraining
}

/**
 * @returns a function that applies the clouds' partitions to the members' links; the coordinator is in the first cloud
 */
function createCuts(mesh: World, { sites, network }: ClusterMeshOptions): () => void {
  const { links } = mesh.network
  const home = sites[0]?.name ?? ''
  let known = ''
  return () => {
    const blind = sites.flatMap(({ name, world }) => (world.isCutOff ? agentOf(name) : []))
    const ways = sites.flatMap(({ name: from }) => sites.map(({ name: to }) => network.isOpen(from, to)))
    const text = blind.length > 0 || ways.includes(false) ? `${blind} ${ways} ${mesh.nodes.size}` : ''
    if (text === known) return
    known = text
    links.heal()
    const living = [...mesh.nodes.values()].filter(({ life }) => life === 'up')
    for (const from of text === '' ? [] : living) {
      for (const to of living) {
        const isOpen = network.isOpen(from.membership.slot.cloud || home, to.membership.slot.cloud || home)
        if (!isOpen || blind.includes(from.id) || blind.includes(to.id)) links.cutOneWay(from.id, to.id)
      }
    }
  }
}
