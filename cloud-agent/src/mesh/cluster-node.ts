import { join } from 'node:path'
import type { MeshNode, NetworkHost, PeerId, Slot } from '@muster/mesh/mesh.ts'
import { createMeshNode } from '@muster/mesh/node/create-mesh-node.ts'
import { openMeshStorage } from '@muster/mesh/storage/open-mesh-storage.ts'
import type { Identity } from '@muster/mesh/trust/identity.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { PROGRAM } from '../config/agent-version.ts'
import type { Deployment } from '../deployments/open-deployment.ts'

/** Dependencies of `openClusterNode`. */
export interface ClusterNodeDeps {
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly host: NetworkHost
  readonly identity: Identity
  readonly seed: Uint8Array
  /** Peer ID of the coordinator, which signs definitions. */
  readonly coordinator: string
  /** Returns the known multiaddrs of the coordinator. */
  readonly coordinatorAddresses: () => readonly string[]
  /** Parent of the per-cluster folders. */
  readonly folder: string
  /**
   * Whether a peer may occupy a slot. Checked when a machine joins with a valid token and when a member renews its
   * certificate.
   */
  readonly mayJoin: (cluster: string, slot: Slot, peer: PeerId) => boolean
}

/** The parts of a deployment that its mesh node needs. */
export type MeshDocuments = Pick<Deployment, 'cluster' | 'signedDefinition'>

/** This agent's node in one cluster's mesh. The node admits the machines that the agent launches. */
export interface ClusterNode {
  readonly node: MeshNode
  /** False once the node has stopped or crashed. */
  isRunning(): boolean
  /** Passes a newer definition to the node. @throws {MeshError} */
  update(deployment: MeshDocuments): Promise<void>
  /** Leaves the mesh gracefully and stops the node. */
  close(): Promise<void>
}

/** Folder for one cluster's mesh data. */
export function clusterFolder({ folder }: Pick<ClusterNodeDeps, 'folder'>, cluster: string): string {
  return join(folder, 'mesh', cluster)
}

/** Joins the cluster's mesh. Resolves once the node can admit machines. @throws {StorageError} {MeshError} */
export async function openClusterNode(deployment: MeshDocuments, deps: ClusterNodeDeps): Promise<ClusterNode> {
  const { clock, random, host, identity, coordinator } = deps
  const { cluster } = deployment
  const log = deps.log.child({ cluster })
  const storage = await openMeshStorage(clusterFolder(deps, cluster), { clock, random, log })
  const node = createMeshNode({
    clock,
    random,
    log,
    host,
    identity,
    // The agent uses the same key in all clusters.
    storage: { ...storage, seed: async () => Uint8Array.from(deps.seed) },
    trust: { cluster, coordinator },
    admission: { kind: 'named', definition: deployment.signedDefinition },
    rendezvous: [{ peer: coordinator, addresses: deps.coordinatorAddresses() }],
    program: PROGRAM,
    userAddress: () => undefined,
    // The agent uses none of the cluster's services, so it leaves health probes to the machines that use them.
    performProbe: async () => true,
    issuer: {
      approve: async ({ slot, peer }) => (deps.mayJoin(cluster, slot, peer) ? undefined : 'not-approved'),
    },
  })
  const running = runNode(node, log)
  await running.started
  let currentDefinition = deployment.signedDefinition
  return {
    node,
    isRunning: running.isRunning,
    async update(latest) {
      if (latest.signedDefinition === currentDefinition) return
      await node.acceptDefinition(latest.signedDefinition)
      currentDefinition = latest.signedDefinition
    },
    close: running.stop,
  }
}

/** Starts the node. `started` rejects if the node fails before it is ready. */
function runNode(node: MeshNode, log: Log) {
  const stopController = new AbortController()
  const started = Promise.withResolvers<void>()
  let hasStarted = false
  let isRunning = true
  const ready = () => {
    hasStarted = true
    started.resolve()
  }
  const ended = node.service
    .run({ signal: stopController.signal, ready })
    .catch((error: unknown) => {
      if (!hasStarted) started.reject(error)
      else if (!stopController.signal.aborted) log.error({ error }, 'mesh node failed; restarting')
    })
    .finally(() => {
      isRunning = false
    })
  return {
    started: started.promise,
    isRunning: () => isRunning,
    async stop() {
      stopController.abort(new DOMException('the agent is leaving this cluster', 'AbortError'))
      await ended
    },
  }
}
