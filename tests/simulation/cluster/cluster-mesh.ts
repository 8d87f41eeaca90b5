import type { MemberView } from '@muster/mesh/mesh.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import type { Network, Travel } from './network.ts'
import type { Site } from './site.ts'

/**
 * Provides membership to the head and agents of a simulated cluster, from either a fast model or the real mesh core.
 * Each list keeps its identity until its content changes.
 */
export interface ClusterMesh {
  /** Advances one step, during which members learn of changes to the machines. */
  step(ms: number): void
  /** The members known to the head. */
  viewOfHead(): readonly MemberView[]
  /** The members known to a cloud's agent. The model omits workers, because its agents see their own directly. */
  viewOfAgent(cloud: string): readonly MemberView[]
}

/** Dependencies of both kinds of mesh. */
export interface ClusterMeshOptions {
  readonly seed: number
  readonly random: Random
  /** The head runs in the first site. */
  readonly sites: readonly Site[]
  readonly network: Pick<Network, 'isOpen'>
  readonly travel: Travel
  /** How far the head's clock is ahead of the others. */
  readonly headAheadMs: number
}
