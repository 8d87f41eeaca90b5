import { createMeshNode } from '@muster/mesh/node/create-mesh-node.ts'
import { createIdentity } from '@muster/mesh/trust/identity.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import type { Store } from '../../store/store.ts'
import { createClusterMeshes, type RunningMeshes } from './cluster-meshes.ts'
import type { MeshConfig } from './config.ts'

/** The dependencies of the meshes. */
export interface OpenMeshesDeps {
  readonly store: Store
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
}

/** Creates the meshes on libp2p. No port is opened until the service runs and a cluster exists. */
export function openMeshes(seed: Uint8Array, config: Omit<MeshConfig, 'keyFile'>, deps: OpenMeshesDeps): RunningMeshes {
  const { clock, random, log } = deps
  const { listen, announce, isRelay, isMulticastEnabled } = config
  return createClusterMeshes({
    ...deps,
    seed,
    identity: createIdentity(seed),
    announce,
    createNode: createMeshNode,
    async openHost() {
      // Loaded lazily, to save memory on a coordinator without clusters.
      const { createLibp2pHost } = await import('@muster/mesh/transport/libp2p/create-host.ts')
      const options = { listen, announce, isMulticastEnabled, isRelay, relays: [], isShared: true }
      return createLibp2pHost({ seed, options, clock, random, log })
    },
  })
}
