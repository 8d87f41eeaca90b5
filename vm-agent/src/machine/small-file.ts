import { open, realpath } from 'node:fs/promises'
import { join, sep } from 'node:path'
import { readUpTo } from '@muster/runtime/files/read-file.ts'

/** Maximum size of a file that facts are read from. */
const MAX_FACT_BYTES = 1024 * 1024

/** Reads small text files from a machine or tree. */
export interface TreeReader {
  /** Returns a file's text; undefined if it is missing, unreadable or outside the tree. */
  read(path: string): Promise<string | undefined>
}

/**
 * Creates a reader for small text files. A link that points out of the tree (such as an absolute `/etc/os-release`)
 * would describe the host, so it counts as missing.
 * @param root - `/` for the running machine
 */
export function createTreeReader(root: string, signal?: AbortSignal): TreeReader {
  return {
    async read(path) {
      signal?.throwIfAborted()
      const inside = await resolveInside(root, path)
      return inside === undefined ? undefined : readFact(inside)
    },
  }
}

async function resolveInside(root: string, path: string): Promise<string | undefined> {
  if (root === '/') return path
  try {
    const [base, real] = await Promise.all([realpath(root), realpath(join(root, path))])
    return real === base || real.startsWith(base + sep) ? real : undefined
  } catch {
    return undefined
  }
}

/** Facts are optional, so an unreadable file is not an error. */
async function readFact(path: string): Promise<string | undefined> {
  try {
    const file = await open(path, 'r')
    try {
      const content = await readUpTo(file, MAX_FACT_BYTES)
      return content.length > MAX_FACT_BYTES ? undefined : content.toString('utf8')
    } finally {
      await file.close()
    }
  } catch {
    return undefined
  }
}
