import { join } from 'node:path'
import { type LxdClouds, lxdMissing, startLxdClouds } from '../clouds/lxd/lxd-clouds.ts'
import { imageMissing, testImage } from '../image/test-image.ts'
import { type RunningProgram, startProgram } from '../program.ts'
import { bedVariables } from './bed.ts'

/** Two real clouds with an image that has the agent and all that Slurm clusters need. */
export interface BatchClouds extends LxdClouds {
  /** Starts a script of this folder in the control network; it gets the clouds by `readBed`. */
  startScript(name: string, ...args: readonly string[]): RunningProgram
}

/** Name of the image. */
const IMAGE = 'batch'

/** Returns why these clouds are unavailable on this host, or undefined if they are available. */
export function batchCloudsMissing(): string | undefined {
  return lxdMissing() ?? imageMissing()
}

/** Starts the clouds, building the image on first use. Everything exits with this process. */
export async function startBatchClouds(): Promise<BatchClouds> {
  const { archive = '' } = await testImage('baked', { hasBatch: true, hasArchive: true })
  const started = await startLxdClouds()
  try {
    await started.addImage(archive, IMAGE)
  } catch (error) {
    await started.remove()
    throw error
  }
  const { folder, clouds, control } = started
  const env = bedVariables({ folder, clouds, control, image: IMAGE })
  const inControl = ['netns', 'exec', control.namespace, process.execPath]
  return {
    ...started,
    startScript: (name, ...args) =>
      startProgram('ip', [...inControl, join(import.meta.dirname, name), ...args], { env, orphanSignal: 'SIGTERM' }),
  }
}
