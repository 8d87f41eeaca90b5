import { chmod, mkdir, realpath, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { toApplyError } from '../apply-error.ts'
import { pathInRoot } from '../filesystem/disk-tree.ts'
import type { ApplySetting } from '../machine.ts'

/** Default state directory, relative to the machine's root. */
const STATE_PATH = '/var/lib/muster'

/** Returns the host path of the default state directory under `root`. Links in the tree cannot escape `root`. */
export async function defaultStateDirectory(root: string): Promise<string> {
  return pathInRoot(root, STATE_PATH)
}

/**
 * Creates the state directory (0700) and its parents, or tightens the mode of an existing one.
 * @throws {ApplyError} not-permitted, disk-full, write-failed
 */
export async function prepareStateDirectory(path: string): Promise<void> {
  try {
    await mkdir(dirname(path), { recursive: true, mode: 0o755 })
    await mkdir(path, { recursive: true, mode: 0o700 })
    const { mode, uid } = await stat(path)
    if ((mode & 0o077) !== 0 && uid === process.geteuid?.()) await chmod(path, 0o700)
  } catch (error) {
    throw toApplyError(error, path, 'made')
  }
}

/** Returns the state directory's canonical path in the tree, or undefined if it is outside the tree. */
export async function stateInTree(setting: Pick<ApplySetting, 'root' | 'stateDirectory'>): Promise<string | undefined> {
  const root = await realpath(setting.root)
  const state = await realpath(setting.stateDirectory).catch(() => setting.stateDirectory)
  if (root === '/') return state
  return state.startsWith(`${root}/`) ? state.slice(root.length) : undefined
}
