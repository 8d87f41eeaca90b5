import { statfs } from 'node:fs/promises'
import { join } from 'node:path'
import type { CacheSize } from '@muster/contexts/resources/resource.ts'
import { parentOf } from '../filesystem/entry.ts'
import { bytesOf, textOf } from '../inventory/record-change.ts'
import { resolveOn, type TargetMachine } from '../machine.ts'
import type { HandlerWarning } from './handler.ts'

/**
 * Shares of the free space. A cache above `max` is lowered to `target`, and then stays as it is between `min` and `max`,
 * because a change restarts its daemon. Caches overshoot by up to 20%, and the root disk also has logs and jobs' files.
 */
const ROOT_DISK = { min: 0.3, target: 0.5, max: 0.6 }
const OTHER_DISK = { min: 0.5, target: 0.7, max: 0.8 }

/**
 * Lowers the cache size in a configuration file's new content to what its disk can take. A cache evicts only when it
 * reaches its size, so a larger one would fill the disk.
 *
 * @param before - the file's present content
 */
export async function fitCacheSize(
  machine: TargetMachine,
  { folder, prefix }: CacheSize,
  content: Uint8Array,
  before: Uint8Array = new Uint8Array(),
): Promise<{ readonly content: Uint8Array; readonly warnings?: readonly HandlerWarning[] }> {
  const size = new RegExp(`(?<=^${RegExp.escape(prefix)})\\d+`, 'm')
  const [requested = 0, present = 0] = [content, before].map((one) => Number(size.exec(textOf(one))?.[0] ?? 0))
  const { root } = machine.setting
  const path = join(root, await resolveOn(machine, folder))
  const [disk, rootDisk] = [await diskOf(path), await diskOf(root)]
  const { min, target, max } = disk.blocks === rootDisk.blocks ? ROOT_DISK : OTHER_DISK
  const freeMB = Math.floor((disk.bavail * disk.bsize) / 2 ** 20)
  if (requested <= freeMB * max) return { content }

  // The cache's own files count as free. If there are too many to count, it is taken to be full.
  const { output } = await machine.runTool({ argv: ['du', '-sxm', path], isWaiting: true })
  const fullMB = disk.path === path ? Math.min(present, ((disk.blocks - disk.bfree) * disk.bsize) / 2 ** 20) : 0
  const spaceMB = freeMB + Math.floor(Number(/^\d+/m.exec(textOf(output))?.[0] ?? fullMB))
  if (requested <= spaceMB * max) return { content }

  const isKept = present > spaceMB * min && present <= spaceMB * max
  const fitted = isKept ? present : Math.max(1, Math.floor(spaceMB * target))
  // Without the folder, which may be made from a secret value.
  const message = `the cache gets ${fitted} MB instead of ${requested} MB, because only ${spaceMB} MB are free`
  return {
    content: bytesOf(textOf(content).replace(size, `${fitted}`)),
    warnings: [{ code: 'cache-reduced', message, hint: 'Use a larger disk, or set a smaller cache size.' }],
  }
}

/** Returns the filesystem that a folder is on, or will be created on. */
async function diskOf(
  path: string,
): Promise<Record<'blocks' | 'bfree' | 'bavail' | 'bsize', number> & { path: string }> {
  try {
    return { ...(await statfs(path)), path }
  } catch (error) {
    if (path === '/') throw error
    return diskOf(parentOf(path))
  }
}
