import { closeSync, constants, fstatSync, openSync, type Stats } from 'node:fs'

/** A handle that only names an entry: works without read permission, and wakes no pipe or device (open(2), O_PATH). */
const O_PATH = 0o10000000

/**
 * Runs `use` with a path of this machine that names the canonical `path` of the tree below `root`.
 *
 * Every directory on the way is opened in turn without following links, and the given path goes through the last
 * handle: so a directory that is replaced by a link at this moment cannot lead out of the tree.
 *
 * @throws what the system calls throw; ENOENT or ENOTDIR when the parent does not exist (as a directory)
 */
export async function withHostPath<T>(
  root: string,
  path: string,
  use: (hostPath: string) => T | Promise<T>,
): Promise<T> {
  const handle = openParent(root, path)
  try {
    return await use(`/proc/self/fd/${handle}/${path === '/' ? '.' : path.slice(path.lastIndexOf('/') + 1)}`)
  } finally {
    closeSync(handle)
  }
}

/** An entry of a directory, held open. */
export interface OpenEntry {
  readonly stats: Stats
  /** Names this very entry, even a link, whatever has taken its place since. */
  readonly path: string
}

/**
 * Runs `use` with what is at a path of this machine, without following a link: between looking at an entry and changing
 * its owner, others may put a link to any file in its place.
 *
 * @throws what open(2) throws
 */
export function withEntry<T>(hostPath: string, use: (entry: OpenEntry) => T): T {
  const handle = openSync(hostPath, O_PATH | constants.O_NOFOLLOW)
  try {
    return use({ stats: fstatSync(handle), path: `/proc/self/fd/${handle}` })
  } finally {
    closeSync(handle)
  }
}

function openParent(root: string, path: string): number {
  const names = path.split('/').filter((name) => name !== '')
  let handle = openSync(root, O_PATH | constants.O_DIRECTORY)
  for (const name of names.slice(0, -1)) {
    const parent = handle
    try {
      handle = openSync(`/proc/self/fd/${parent}/${name}`, O_PATH | constants.O_DIRECTORY | constants.O_NOFOLLOW)
    } finally {
      closeSync(parent)
    }
  }
  return handle
}
