import { randomUUID } from 'node:crypto'
import { chmodSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { pathInRoot } from '../apply/filesystem/disk-tree.ts'

/** Directory of the cluster information that local programs may read. It is cleared on reboot. */
const RUNTIME_PATH = '/run/muster'

/** Returns the host path of the runtime directory under `root`. Links in the tree cannot escape `root`. */
export async function runtimeDirectory(root: string): Promise<string> {
  return pathInRoot(root, RUNTIME_PATH)
}

/** Atomically replaces a world-readable file. It is not synced, because the directory is in memory. */
export function writeRuntimeFile(path: string, text: string): void {
  const temporary = join(dirname(path), `.${randomUUID()}.new`)
  try {
    writeFileSync(temporary, text, { mode: 0o644, flag: 'wx' })
    chmodSync(temporary, 0o644)
    renameSync(temporary, path)
  } catch (error) {
    rmSync(temporary, { force: true })
    throw error
  }
}
