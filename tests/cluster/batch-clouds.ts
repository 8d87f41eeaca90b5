import { join } from 'node:path'
import { cachedBuild } from '@muster/packaging/cached-build.ts'
import { type LxdClouds, startLxdClouds } from '../clouds/lxd/lxd-clouds.ts'
import { addPrivateNetworks } from '../clouds/lxd/private-networks.ts'
import { startMirror } from '../image/mirror.ts'
import { BATCH_PACKAGES, type Release, type Variant } from '../image/recipe.ts'
import { testImage } from '../image/test-image.ts'
import { type RunningProgram, startProgram } from '../program.ts'
import { type Bed, bedVariables, gatewayOf } from './bed.ts'

/** Two real clouds with an image for Slurm clusters. */
export interface BatchClouds extends LxdClouds {
  readonly bed: Bed
  /** Starts a script of this folder in the control network; it gets the clouds by `readBed`. */
  startScript(name: string, ...args: readonly string[]): RunningProgram
}

/** Options for `startBatchClouds`. */
export interface BatchCloudOptions {
  /** Puts the machines without public access behind NAT. */
  readonly isBehindNat?: boolean
  /** @default 'bookworm' */
  readonly release?: Release
  /** Further packages for the mirror. */
  readonly packages?: readonly string[]
}

/** Name of the image. */
const IMAGE = 'batch'

/**
 * Starts the clouds, building the image on first use. Everything exits with this process.
 *
 * @param variant - a `baked` image has the agent, Slurm and Squid. A `stock` one has none of them, and gets a mirror
 */
export async function startBatchClouds(
  variant: Variant,
  { isBehindNat = false, packages = [], release = 'bookworm' }: BatchCloudOptions = {},
): Promise<BatchClouds> {
  const { archive = '' } = await testImage(variant, { release, hasBatch: variant === 'baked', hasArchive: true })
  // Otherwise both cloud agents would wait for this build during the first deployment.
  await cachedBuild()
  await using stack = new AsyncDisposableStack()
  const started = stack.adopt(await startLxdClouds(), (clouds) => clouds.remove())
  await started.addImage(archive, IMAGE)
  if (variant === 'stock')
    stack.adopt(
      await startMirror(gatewayOf(started), { [release]: [...BATCH_PACKAGES, 'nftables', ...packages] }),
      (mirror) => mirror.remove(),
    )
  if (isBehindNat) stack.use(await addPrivateNetworks(started, gatewayOf(started)))
  const running = stack.move()
  const { folder, clouds, control } = started
  const bed = { folder, clouds, control, image: IMAGE, isBehindNat }
  const env = bedVariables(bed)
  const inControl = ['netns', 'exec', control.namespace, process.execPath]
  return {
    ...started,
    bed,
    remove: () => running.disposeAsync(),
    startScript: (name, ...args) =>
      startProgram('ip', [...inControl, join(import.meta.dirname, name), ...args], { env, orphanSignal: 'SIGTERM' }),
  }
}
