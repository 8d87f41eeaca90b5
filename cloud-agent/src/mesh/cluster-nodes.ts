import { rm } from 'node:fs/promises'
import { withPeer } from '@muster/contexts/join/multiaddr.ts'
import type { MeshNode, NetworkHost } from '@muster/mesh/mesh.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import type { Notifier } from '@muster/runtime/async/notifier.ts'
import { runOnNotify } from '@muster/runtime/async/run-on-notify.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import { type ClusterNode, type ClusterNodeDeps, clusterFolder, openClusterNode } from './cluster-node.ts'

/** This agent's mesh nodes, one per deployed cluster. */
export interface ClusterNodes {
  /** Ready once every deployed cluster can admit machines. Fails if no listen address is usable. */
  readonly service: Service
  /** Multiaddrs at which this agent is reachable, best first. Empty until the service is ready. */
  addresses(): readonly string[]
  /** The cluster's mesh node, or undefined if none is running. */
  nodeOf(cluster: string): MeshNode | undefined
  /** The error message if the cluster's node could not be started. */
  problemOf(cluster: string): string | undefined
}

/** Dependencies of `createClusterNodes`. */
export interface ClusterNodesDeps extends Omit<ClusterNodeDeps, 'host'> {
  openHost(): Promise<NetworkHost>
  /** Multiaddrs (with `/p2p/`) of the relays through which this agent is reachable. */
  relays(): readonly string[]
  deployments(): ReadonlyMap<string, Deployment>
  /** Fires when the deployments change. */
  readonly changeNotifier: Notifier
  /** Called when a node has been opened, before it admits any machine. */
  onOpen(node: MeshNode): void
  /** Called when a node's members, services or phase change. */
  onMeshChange(): void
}

/** Interval at which failed nodes are restarted. */
const RESYNC_INTERVAL_MS = 15_000

/** Creates a service that runs one mesh node for every deployed cluster. */
export function createClusterNodes(deps: ClusterNodesDeps): ClusterNodes {
  const { log, changeNotifier, clock } = deps
  const nodes = new Map<string, ClusterNode>()
  const problems = new Map<string, string>()
  /** Terminated clusters whose files have not been fully deleted yet. */
  const toCleanUp = new Set<string>()
  let host: NetworkHost | undefined

  const ensureNode = async (deployment: Deployment, network: NetworkHost) => {
    const { cluster, signedDefinition } = deployment
    // The definition does not list this agent, so there is no mesh to join.
    if (signedDefinition === undefined) return
    const documents = { cluster, signedDefinition }
    const existing = nodes.get(cluster)
    if (existing?.isRunning() === true) return existing.update(documents)
    await existing?.close()
    const opened = await openClusterNode(documents, { ...deps, host: network })
    nodes.set(cluster, opened)
    deps.onOpen(opened.node)
    opened.node.mesh.onChange(deps.onMeshChange)
    deps.onMeshChange()
  }

  const leave = async (cluster: string) => {
    await nodes.get(cluster)?.close()
    nodes.delete(cluster)
    await rm(clusterFolder(deps, cluster), { recursive: true, force: true })
    toCleanUp.delete(cluster)
  }

  /** Runs one step for a cluster. A failure is logged and retried later, and does not affect other clusters. */
  const attempt = async (cluster: string, action: string, work: () => Promise<void>) => {
    try {
      await work()
      problems.delete(cluster)
    } catch (error) {
      const message = messageOf(error)
      if (problems.get(cluster) !== message) log.error({ error, cluster }, `failed to ${action}; retrying`)
      problems.set(cluster, message)
    }
  }

  /** Reconciles the running nodes with the deployments. */
  const reconcileNodes = async (network: NetworkHost) => {
    const desired = deps.deployments()
    for (const cluster of nodes.keys()) if (!desired.has(cluster)) toCleanUp.add(cluster)
    for (const cluster of toCleanUp) {
      if (desired.has(cluster)) toCleanUp.delete(cluster)
      else await attempt(cluster, "delete the cluster's files", () => leave(cluster))
    }
    for (const deployment of desired.values()) {
      await attempt(deployment.cluster, "join the cluster's mesh", () => ensureNode(deployment, network))
    }
  }

  return {
    // Include relay addresses even before the relay confirms them: user-data cannot be changed after launch.
    addresses: () =>
      host === undefined ? [] : [...new Set([...host.addresses(), ...deps.relays().map(throughRelay)])],
    nodeOf: (cluster) => nodes.get(cluster)?.node,
    problemOf: (cluster) => problems.get(cluster),
    service: {
      name: 'clusters',
      async run({ signal, ready }) {
        const network = await deps.openHost()
        host = network
        const addresses = network.addresses().map((address) => withPeer(address, network.self))
        log.info({ addresses }, 'listening for machines and members')
        try {
          const runOnce = async () => {
            await reconcileNodes(network)
            ready()
          }
          await runOnNotify(runOnce, { notifier: changeNotifier, intervalMs: RESYNC_INTERVAL_MS, clock, signal })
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
