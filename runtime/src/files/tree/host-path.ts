import { closeSync, constants, fstatSync, openSync, type Stats } from 'node:fs'

/** Linux open(2) flag for a path-only handle. It needs no read permission and does not open pipes or devices. */
const O_PATH = 0o10000000

/**
 * Calls `use` with a host path for the canonical `path` inside `root`.
 *
 * Each directory is opened in turn without following symlinks, and the host path goes through the last handle. A
 * directory that is concurrently replaced with a symlink therefore cannot escape the tree.
 *
 * @throws system errors; ENOENT or ENOTDIR if the parent directory does not exist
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

/** A directory entry with an open handle. */
export interface OpenEntry {
  readonly stats: Stats
  /** Refers to this exact entry, even a symlink, and even if its name has since been replaced. */
  readonly path: string
}

/**
 * Calls `use` with a handle to the entry at a host path, without following symlinks. This prevents a race in which the
 * entry is swapped for a symlink between a check and a chown.
 *
 * @throws errors of open(2)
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
