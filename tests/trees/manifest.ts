import { createHash } from 'node:crypto'
import { type Dirent, lstatSync, readdirSync, readFileSync, readlinkSync, type Stats } from 'node:fs'
import { join } from 'node:path'
import { systemClock } from '@muster/runtime/time/clock.ts'

/** One line for each entry of a tree, keyed by path. Tests use it to compare trees byte for byte. */
export type Manifest = ReadonlyMap<string, string>

/** The agent's state folder. Its journal and reports are excluded from comparisons. */
export const AGENT_STATE = '/var/lib/muster'

/** The agent's runtime folder, which is cleared on reboot. */
export const AGENT_RUN = '/run/muster'

/**
 * Reads the type, mode, owner, size, SHA-256 and link target of everything below a root. Timestamps are omitted,
 * because restoring a file changes them and nothing depends on them.
 */
export function readManifest(root: string, except: readonly string[] = [AGENT_STATE, AGENT_RUN]): Manifest {
  const manifest = new Map<string, string>()
  const walk = (path: string) => {
    for (const entry of readdirSync(join(root, path), { withFileTypes: true })) {
      const child = `${path === '/' ? '' : path}/${entry.name}`
      if (except.includes(child)) continue
      manifest.set(child, describe(entry, lstatSync(join(root, child)), join(root, child)))
      if (entry.isDirectory()) walk(child)
    }
  }
  walk('/')
  return manifest
}

function describe(entry: Dirent, stats: Stats, path: string): string {
  const mode = (stats.mode & 0o7777).toString(8).padStart(4, '0')
  const head = `${mode} ${stats.uid}:${stats.gid}`
  if (entry.isSymbolicLink()) return `link ${head} -> ${readlinkSync(path)}`
  if (entry.isDirectory()) return `directory ${head}`
  if (!entry.isFile()) return `special ${head} ${stats.rdev}`
  return `file ${head} ${stats.size} ${digestOfFile(path, stats)}`
}

/** Cached file digests, keyed by the metadata that changes with the content. */
const digests = new Map<string, string>()
/** Minimum age for caching a digest. Two changes within one kernel clock tick get the same timestamp. */
const SETTLED_MS = 100

function digestOfFile(path: string, { dev, ino, size, ctimeMs, mtimeMs }: Stats): string {
  const file = `${dev} ${ino} ${size} ${ctimeMs} ${mtimeMs}`
  const digest = digests.get(file) ?? createHash('sha256').update(readFileSync(path)).digest('hex')
  if (systemClock.now() - ctimeMs > SETTLED_MS) digests.set(file, digest)
  return digest
}

/** Lists the differences, one per line: `+` added, `-` removed, `~` changed. Empty if the trees are equal. */
export function compareManifests(before: Manifest, after: Manifest): readonly string[] {
  const lines: string[] = []
  for (const [path, entry] of before) {
    const now = after.get(path)
    if (now === undefined) lines.push(`- ${path} (${entry})`)
    else if (now !== entry) lines.push(`~ ${path} (${entry} => ${now})`)
  }
  for (const [path, entry] of after) if (!before.has(path)) lines.push(`+ ${path} (${entry})`)
  return lines.sort()
}
