import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, statSync, utimesSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'

/** Number of entries to keep per kind. The least recently used are evicted first. */
const KEPT_ENTRIES = 3
/** Hard limit on entries, however recently they were used, to bound disk use. */
const MAX_ENTRIES = 8
/** An entry used more recently than this may still be in use by a test run. */
const SURELY_UNUSED_MS = 3_600_000

/** Identifies a cache entry by its kind and the digest of its inputs. */
export interface EntryName {
  /** Letters and dashes only. Entries are evicted per kind. */
  readonly kind: string
  readonly digest: string
  /** How many more entries of this kind to keep, because they are not older versions of each other. @default 0 */
  readonly variants?: number
}

/**
 * Returns the folder for slow build results, which all checkouts on this machine share.
 *
 * @param environment - the process environment
 */
export function cacheFolder(
  environment: Readonly<Record<string, string | undefined>>,
  part: 'images' | 'trees' | 'openstack' | 'conda' | 'appliance' | 'wheels' | 'releases',
): string {
  const cache = environment['XDG_CACHE_HOME']
  return join(cache === undefined || cache === '' ? join(homedir(), '.cache') : cache, 'muster', part)
}

/** Returns the path of a finished entry and records its use, or undefined if there is none. Needs no lock. */
export function takeEntry(cache: string, { kind, digest }: EntryName): string | undefined {
  const path = join(cache, `${kind}-${digest}`)
  if (!existsSync(path)) return undefined
  const now = new Date()
  utimesSync(path, now, now)
  return path
}

/**
 * Returns the path of an entry, and builds it if necessary. An entry gets its final name only when complete, so an
 * interrupted build is never mistaken for one. The caller must hold the cache lock.
 *
 * @param make - fills an empty folder
 */
export async function cachedEntry(
  cache: string,
  name: EntryName,
  make: (draft: string) => Promise<void>,
): Promise<string> {
  const ready = takeEntry(cache, name)
  if (ready !== undefined) return ready
  mkdirSync(cache, { recursive: true })
  sweep(cache, name)
  const draft = mkdtempSync(join(cache, `draft-${name.kind}-`))
  try {
    await make(draft)
    const path = join(cache, `${name.kind}-${name.digest}`)
    renameSync(draft, path)
    return path
  } finally {
    rmSync(draft, { recursive: true, force: true })
  }
}

/** Evicts entries to fit one more of this kind, and removes the leftovers of killed builders. */
function sweep(cache: string, { kind, variants = 0 }: EntryName): void {
  const entries = readdirSync(cache)
  for (const name of entries) {
    if (name.startsWith('draft-')) rmSync(join(cache, name), { recursive: true, force: true })
  }
  const old = entries
    .filter((name) => name.startsWith(`${kind}-`))
    .map((name) => ({ name, usedAt: statSync(join(cache, name)).mtimeMs }))
    .sort((one, other) => other.usedAt - one.usedAt)
    .slice(variants)
    .filter(
      ({ usedAt }, position) =>
        position >= MAX_ENTRIES || (position >= KEPT_ENTRIES && Date.now() - usedAt > SURELY_UNUSED_MS),
    )
  for (const { name } of old) rmSync(join(cache, name), { recursive: true, force: true })
}
