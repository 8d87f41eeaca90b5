import { join } from 'node:path'
import { cachedBuild } from '@muster/packaging/cached-build.ts'
import { type LxdClouds, startLxdClouds } from '../clouds/lxd/lxd-clouds.ts'
import { addPrivateNetworks } from '../clouds/lxd/private-networks.ts'
import { startMirror } from '../image/mirror.ts'
import { BATCH_PACKAGES, type Release, type Variant } from '../image/recipe.ts'
import { testImage } from '../image/test-image.ts'
import { type RunningProgram, startProgram } from '../program.ts'
import { bedVariables, gatewayOf } from './bed.ts'
import { shareHomeFolder } from './shared-folder.ts'

/** Two real clouds with an image for Slurm clusters. */
export interface BatchClouds extends LxdClouds {
  /** Starts a script of this folder in the control network; it gets the clouds by `readBed`. */
  startScript(name: string, ...args: readonly string[]): RunningProgram
}

/** Options for `startBatchClouds`. */
export interface BatchCloudOptions {
  /** Puts the clouds behind NAT, and mounts a shared /home in their machines. */
  readonly isLikeSite?: boolean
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
  { isLikeSite = false, packages = [], release = 'bookworm' }: BatchCloudOptions = {},
): Promise<BatchClouds> {
  const { archive = '' } = await testImage(variant, { release, hasBatch: variant === 'baked', hasArchive: true })
  // Otherwise both cloud agents would wait for this build during the first deployment.
  await cachedBuild()
  await using stack = new AsyncDisposableStack()
  const started = stack.adopt(await startLxdClouds(), (clouds) => clouds.remove())
  await started.addImage(archive, IMAGE)
  if (variant === 'stock')
    stack.adopt(await startMirror(gatewayOf(started), { [release]: [...BATCH_PACKAGES, ...packages] }), (mirror) =>
      mirror.remove(),
    )
  if (isLikeSite) {
    stack.use(await addPrivateNetworks(started, gatewayOf(started)))
    await shareHomeFolder(started)
  }
  const running = stack.move()
  const { folder, clouds, control } = started
  const env = bedVariables({ folder, clouds, control, image: IMAGE, isBehindNat: isLikeSite })
  const inControl = ['netns', 'exec', control.namespace, process.execPath]
  return {
    ...started,
    remove: () => running.disposeAsync(),
    startScript: (name, ...args) =>
      startProgram('ip', [...inControl, join(import.meta.dirname, name), ...args], { env, orphanSignal: 'SIGTERM' }),
  }
}
