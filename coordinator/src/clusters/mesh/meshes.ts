import type { MeshNode } from '@muster/mesh/mesh.ts'
import type { Identity } from '@muster/mesh/trust/identity.ts'

/** The interface to the coordinator's mesh nodes, one per cluster. */
export interface ClusterMeshes {
  /** The coordinator's key, which signs revocations and admits the machines that an owner has authorized. */
  readonly identity: Identity
  /**
   * The coordinator's multiaddrs (without peer ID), best first. While no socket is open, only the configured announce
   * addresses.
   */
  addresses(): readonly string[]
  /** Returns a cluster's node; undefined if it is not running in this process. */
  node(clusterId: string): MeshNode | undefined
  /** Returns every node running in this process. */
  all(): readonly MeshNode[]
  /** A user-facing reason why some clusters have no node; undefined if all do. */
  problem(): string | undefined
  /** Syncs the nodes with the store: new clusters, newer documents and deletions. Never rejects. */
  refresh(): Promise<void>
}
