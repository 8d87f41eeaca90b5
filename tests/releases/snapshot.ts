import {
  chmodSync,
  lchownSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join, matchesGlob } from 'node:path'
import { gunzipSync, gzipSync } from 'node:zlib'

/** One file, link or folder. A folder has neither content nor a target. */
interface Entry {
  readonly path: string
  readonly mode: number
  readonly owner: readonly [uid: number, gid: number]
  readonly mtimeMs: number
  /** One character for each byte. */
  readonly content?: string
  readonly target?: string
}

/** Texts that differ from one computer to the next, such as a temporary folder, by the name of their placeholder. */
export type Placeholders = Readonly<Record<string, string>>

/** Returns the path of one of a release's snapshots. */
export function snapshotPath(version: string, name: string): string {
  return join(import.meta.dirname, 'samples', version, `${name}.json.gz`)
}

/** Saves a folder as one file. @param options.omit - glob patterns of what to leave out, with all below it */
export function saveSnapshot(
  root: string,
  file: string,
  { omit = [], placeholders = {} }: { readonly omit?: readonly string[]; readonly placeholders?: Placeholders },
): void {
  // A run's tree mirrors the laptop's path, as in `tree/tmp/project`. That relative path stays as it is.
  const hide = (text: string) =>
    Object.entries(placeholders).reduce(
      (hidden, [name, value]) => hidden.replaceAll(new RegExp(`(?<!\\w)${RegExp.escape(value)}`, 'g'), `{{${name}}}`),
      text,
    )
  function describe(path: string): readonly Entry[] {
    if (omit.some((pattern) => matchesGlob(path, pattern))) return []
    const location = join(root, path)
    const stats = lstatSync(location)
    const entry: Entry = { path, mode: stats.mode & 0o7777, owner: [stats.uid, stats.gid], mtimeMs: stats.mtimeMs }
    if (stats.isSymbolicLink()) return [{ ...entry, target: hide(readlinkSync(location)) }]
    if (stats.isFile()) return [{ ...entry, content: hide(readFileSync(location, 'latin1')) }]
    if (!stats.isDirectory()) return []
    return [entry, ...readdirSync(location).flatMap((name) => describe(join(path, name)))]
  }
  mkdirSync(dirname(file), { recursive: true })
  writeFileSync(file, gzipSync(JSON.stringify(readdirSync(root).flatMap(describe)), { level: 9 }))
}

/** Restores a snapshot into a folder. Only root restores the owners. */
export function restoreSnapshot(file: string, root: string, placeholders: Placeholders = {}): void {
  const fill = (text: string) => text.replaceAll(/\{\{(\w+)\}\}/g, (whole, name: string) => placeholders[name] ?? whole)
  const entries: readonly Entry[] = JSON.parse(gunzipSync(readFileSync(file)).toString())
  for (const { path, owner, content, target } of entries) {
    const location = join(root, path)
    if (target !== undefined) symlinkSync(fill(target), location)
    else if (content !== undefined) writeFileSync(location, fill(content), 'latin1')
    else mkdirSync(location, { recursive: true })
    if (process.geteuid?.() === 0) lchownSync(location, ...owner)
  }
  for (const { path, mode, mtimeMs } of entries.filter(({ target }) => target === undefined)) {
    chmodSync(join(root, path), mode)
    utimesSync(join(root, path), mtimeMs / 1000, mtimeMs / 1000)
  }
}
