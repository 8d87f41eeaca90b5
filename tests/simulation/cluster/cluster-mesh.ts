import type { MemberView } from '@muster/mesh/mesh.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import type { Network, Travel } from './network.ts'
import type { Site } from './site.ts'

/**
 * How the head and the agents of a simulated cluster learn who is there: by a model, which is fast, or by the real mesh core.
 * Each list stays the same array until something in it changes.
 */
export interface ClusterMesh {
  /** Lets one step pass, in which members learn what has become of the machines. */
  step(ms: number): void
  /** The members that the head knows. */
  viewOfHead(): readonly MemberView[]
  /** The members that the agent of a cloud knows; the model leaves out workers, as its agents see their own ones directly. */
  viewOfAgent(cloud: string): readonly MemberView[]
}

/** Dependencies of both kinds of mesh. */
export interface ClusterMeshOptions {
  readonly seed: number
  readonly random: Random
  /** The head is in the first one. */
  readonly sites: readonly Site[]
  readonly network: Pick<Network, 'isOpen'>
  readonly travel: Travel
  /** By how much the clock of the head is ahead of the others. */
  readonly headAheadMs: number
}
