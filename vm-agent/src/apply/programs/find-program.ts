import { LOGIN_TOOLS_FOLDER } from '@muster/contexts/resources/cluster-setup.ts'
import { SYSTEM_PATH } from '@muster/runtime/process/system-environment.ts'
import { childOf, type TreeReader } from '../filesystem/entry.ts'
import { resolveInRoot } from '../filesystem/resolve-in-root.ts'

const EXECUTABLE = 0o111

/** Finds an executable in the tree. A name without a slash is looked up in the system path. */
export async function findProgram(tree: TreeReader, program: string): Promise<string | undefined> {
  const candidates = program.includes('/') ? [program] : SYSTEM_PATH.split(':').map((part) => childOf(part, program))
  for (const candidate of candidates) {
    if (!candidate.startsWith('/')) continue
    const path = await resolveInRoot(tree, candidate)
    if (path.startsWith(`${LOGIN_TOOLS_FOLDER}/`)) continue
    const entry = await tree.entry(path)
    if (entry?.type === 'file' && (entry.mode & EXECUTABLE) !== 0) return candidate
  }
  return undefined
}
