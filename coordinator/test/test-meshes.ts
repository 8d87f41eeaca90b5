import { MeshError } from '@muster/mesh/mesh-error.ts'
import { createIdentity } from '@muster/mesh/trust/identity.ts'
import type { AppDeps } from '../src/app.ts'
import { createClusterMeshes, type RunningMeshes } from '../src/clusters/mesh/cluster-meshes.ts'
import type { ClusterMeshes } from '../src/clusters/mesh/meshes.ts'

type Deps = Omit<AppDeps, 'meshes' | 'passwordHasher'>

/** The coordinator's key in tests. */
export const SEED = new Uint8Array(32).fill(7)

/** A small valid definition. */
export const DEFINITION = {
  services: [
    { name: 'proxy', kind: 'per-cloud', count: 2, provides: [{ name: 'http', port: 3128, probe: { type: 'tcp' } }] },
    { name: 'worker', kind: 'scalable', max: 3, dependsOn: ['proxy'] },
  ],
  clouds: [{ name: 'north' }, { name: 'south', max: 4 }],
} as const

/** Meshes that can sign but cannot open sockets. */
export function createSilentMeshes(deps: Deps, seed = SEED): RunningMeshes {
  const unavailable = () => new MeshError('unreachable', 'no network here', { hint: 'None.' })
  return createClusterMeshes({
    ...deps,
    seed,
    identity: createIdentity(seed),
    openHost: () => Promise.reject(unavailable()),
    createNode: () => {
      throw unavailable()
    },
    announce: [],
  })
}

/** The same meshes, not started, for tests that only need signatures. */
export function silentMeshes(deps: Deps): ClusterMeshes {
  return createSilentMeshes(deps).meshes
}
