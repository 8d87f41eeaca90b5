import { join } from 'node:path'
import type { MeshNode, NetworkHost, PeerId, Slot } from '@muster/mesh/mesh.ts'
import { MeshError } from '@muster/mesh/mesh-error.ts'
import { createMeshNode } from '@muster/mesh/node/create-mesh-node.ts'
import { openMeshStorage } from '@muster/mesh/storage/open-mesh-storage.ts'
import { openDefinition } from '@muster/mesh/trust/definition.ts'
import type { Identity } from '@muster/mesh/trust/identity.ts'
import { trustAfter } from '@muster/protocol/orders/signed-definition.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { PROGRAM } from '../config/agent-version.ts'

/** Dependencies of `openClusterNode`. */
export interface ClusterNodeDeps {
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly host: NetworkHost
  readonly identity: Identity
  readonly seed: Uint8Array
  /** Returns the known multiaddrs of the coordinator. */
  readonly coordinatorAddresses: () => readonly string[]
  /** Parent of the per-cluster folders. */
  readonly folder: string
  /**
   * Whether a peer may occupy a slot. Checked when a machine joins with a valid token and when a member renews its
   * certificate.
   */
  readonly mayJoin: (cluster: string, slot: Slot, peer: PeerId) => boolean
  /** The peer that has joined in a slot, if it is known. */
  readonly peerOf?: (cluster: string, slot: Slot) => PeerId | undefined
}

/** The parts of a deployment that its mesh node needs. */
export interface MeshDocuments {
  readonly cluster: string
  /** The signed definition, which the agent has verified. */
  readonly signedDefinition: string
}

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
  const { clock, random, host, identity } = deps
  const { cluster } = deployment
  const definition = openDefinition(deployment.signedDefinition, cluster)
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
    trust: trustAfter(definition),
    admission: { kind: 'named', definition: deployment.signedDefinition },
    rendezvous: [{ peer: definition.coordinator, addresses: deps.coordinatorAddresses() }],
    program: PROGRAM,
    userAddress: () => undefined,
    // The agent uses none of the cluster's services, so it leaves health probes to the machines that use them.
    performProbe: async () => true,
    issuer: {
      approve: async ({ slot, peer }) => (deps.mayJoin(cluster, slot, peer) ? undefined : 'not-approved'),
      isRecorded: ({ slot, peer }) => deps.peerOf?.(cluster, slot) === peer,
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
      await node.acceptDefinition(latest.signedDefinition).catch((error: unknown) => {
        // A newer definition can arrive through the mesh before its deployment does.
        if (!(error instanceof MeshError && error.code === 'stale-record')) throw error
      })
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
