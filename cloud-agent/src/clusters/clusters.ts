import { rm } from 'node:fs/promises'
import { withPeer } from '@muster/contexts/join/multiaddr.ts'
import type { MeshNode, NetworkHost } from '@muster/mesh/mesh.ts'
import type { Bell } from '@muster/runtime/async/bell.ts'
import { followBell } from '@muster/runtime/async/follow-bell.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import { messageOf } from '@muster/runtime/logging/message-of.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import { type ClusterNode, type ClusterNodeDeps, clusterFolder, openClusterNode } from './cluster-node.ts'

/** The clusters in whose meshes this agent takes part. */
export interface Clusters {
  /** Ready when machines of all deployed clusters can be admitted. Fails when no address can be used. */
  readonly service: Service
  /** Multiaddrs at which others reach this agent, best first; none before the service is ready. */
  addresses(): readonly string[]
  /** Undefined unless the service runs. */
  network(): NetworkHost | undefined
  /** The node in a cluster; undefined while none runs. */
  nodeOf(cluster: string): MeshNode | undefined
  /** Why it does not take part in a cluster, for people. */
  troubleOf(cluster: string): string | undefined
}

/** What the clusters depend on. */
export interface ClustersDeps extends Omit<ClusterNodeDeps, 'host'> {
  openHost(): Promise<NetworkHost>
  /** Multiaddrs with `/p2p/` of those through which this agent can be reached. */
  relays(): readonly string[]
  deployments(): ReadonlyMap<string, Deployment>
  /** Rings when deployments have changed. */
  readonly changed: Bell
  /** A node was opened; before it admits anybody. */
  onOpen(node: MeshNode): void
  /** Members, services or the phase of a node have changed. */
  onMeshChange(): void
}

/** Failed nodes are opened again so often. */
const COMPARE_MS = 15_000

/** Takes part in the mesh of every deployed cluster while the service runs. */
export function createClusters(deps: ClustersDeps): Clusters {
  const { log, changed, clock } = deps
  const nodes = new Map<string, ClusterNode>()
  const troubles = new Map<string, string>()
  /** Clusters that have ended, and whose files are not all deleted. */
  const left = new Set<string>()
  let host: NetworkHost | undefined

  const follow = async (deployment: Deployment, network: NetworkHost) => {
    const { cluster } = deployment
    const known = nodes.get(cluster)
    if (known?.isRunning() === true) return known.follow(deployment)
    await known?.close()
    const opened = await openClusterNode(deployment, { ...deps, host: network })
    nodes.set(cluster, opened)
    deps.onOpen(opened.node)
    opened.node.mesh.onChange(deps.onMeshChange)
    deps.onMeshChange()
  }

  const leave = async (cluster: string) => {
    await nodes.get(cluster)?.close()
    nodes.delete(cluster)
    await rm(clusterFolder(deps, cluster), { recursive: true, force: true })
    left.delete(cluster)
  }

  /** Tries something for one cluster: what fails there is tried again, and does not stop the others. */
  const attempt = async (cluster: string, what: string, work: () => Promise<void>) => {
    try {
      await work()
      troubles.delete(cluster)
    } catch (error) {
      const message = messageOf(error)
      if (troubles.get(cluster) !== message) log.error({ error, cluster }, `cannot ${what}; trying again`)
      troubles.set(cluster, message)
    }
  }

  /** Makes the nodes what the deployments say. */
  const compare = async (network: NetworkHost) => {
    const wanted = deps.deployments()
    for (const cluster of nodes.keys()) if (!wanted.has(cluster)) left.add(cluster)
    for (const cluster of left) {
      if (wanted.has(cluster)) left.delete(cluster)
      else await attempt(cluster, 'delete the files of a cluster', () => leave(cluster))
    }
    for (const deployment of wanted.values()) {
      await attempt(deployment.cluster, 'take part in a cluster', () => follow(deployment, network))
    }
  }

  return {
    // A machine may need one before the relay has confirmed it, and cannot be told later.
    addresses: () =>
      host === undefined ? [] : [...new Set([...host.addresses(), ...deps.relays().map(throughRelay)])],
    network: () => host,
    nodeOf: (cluster) => nodes.get(cluster)?.node,
    troubleOf: (cluster) => troubles.get(cluster),
    service: {
      name: 'clusters',
      async run({ signal, ready }) {
        const network = await deps.openHost()
        host = network
        const addresses = network.addresses().map((address) => withPeer(address, network.self))
        log.info({ addresses }, 'listening for machines and members')
        try {
          const turn = async () => {
            await compare(network)
            ready()
          }
          await followBell(turn, { bell: changed, everyMs: COMPARE_MS, clock, signal })
        } finally {
          await Promise.all(Array.from(nodes.values(), ({ close }) => close()))
          host = undefined
          await network.stop()
        }
      },
    },
  }
}

function throughRelay(relay: string): string {
  return `${relay}/p2p-circuit`
}
