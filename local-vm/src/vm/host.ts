import { join } from 'node:path'
import type { Host } from '@muster/clouds/hypervisors/hypervisor.ts'
import type { VmDeps } from '../deps.ts'

/** Describes this computer to the hypervisors. */
export function hostOf({ environment, clock }: Pick<VmDeps, 'environment' | 'clock'>): Host {
  const { platform, childEnv, variables, stateFolder } = environment
  const architecture = process.arch === 'arm64' ? 'arm64' : 'x64'
  // Not in the cache folder, which people and cleanup tools delete at any time.
  return { platform, architecture, childEnv, variables, imagesFolder: join(stateFolder, 'images'), clock }
}
