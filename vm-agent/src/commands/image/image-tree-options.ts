import { realpath, stat } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { ImageError } from '@muster/image-hooks/image-error.ts'
import type { IdentityNote } from '@muster/image-hooks/machine-identity.ts'
import { readHolder } from '@muster/runtime/lifecycle/state-lock.ts'
import { RUN_LOCK } from '../../agent/run-lock.ts'
import { defaultStateDirectory } from '../../apply/state/state-directory.ts'

/** Resolves the root directory of a tree to its real path. @throws {ImageError} no-root-tree */
export async function treeRoot(path: string): Promise<string> {
  try {
    const root = await realpath(resolve(path))
    if ((await stat(root)).isDirectory()) return root
  } catch (cause) {
    throw noTree(path, cause)
  }
  throw noTree(path, undefined)
}

function noTree(path: string, cause: unknown): ImageError {
  return new ImageError('no-root-tree', `${path} is not a readable directory`, {
    cause,
    hint: 'Set --root to the root directory of an installed system, such as a mounted image.',
  })
}

/** Guards against deleting the state of a running agent. @throws {ImageError} agent-runs */
export async function refuseRunningAgent(root: string): Promise<void> {
  const holder = await readHolder(join(await defaultStateDirectory(root), RUN_LOCK))
  if (holder === undefined) return
  throw new ImageError('agent-runs', `an agent is running here as process ${holder.pid}`, {
    hint: 'Stop it first: systemctl stop muster-agent',
  })
}

/** Formats warnings about machine-specific files that must not be in an image. */
export function identityLines(notes: readonly IdentityNote[]): readonly string[] {
  if (notes.length === 0) return []
  const lines = notes.flatMap(({ path, what, hint }) => [`  ${path}: ${what}`, `    next: ${hint}`])
  return ['note: if this tree is used as an image, all its machines will share:', ...lines]
}
