import { type ImageTree, openImageTree, temporaryOf } from './image-tree.ts'
import { PATHS } from './layout.ts'
import { findIdentity, type IdentityNote } from './machine-identity.ts'
import { installedManifest, type ManifestEntry } from './manifest.ts'
import { readText } from './plan-steps.ts'

/** `config-changed` marks a file that administrators are allowed to modify. */
export type DifferenceKind =
  'missing' | 'changed' | 'config-changed' | 'mode' | 'owner' | 'kind' | 'incomplete' | 'leftover' | 'identity'

/** A deviation from the installed state. */
export interface Difference {
  readonly path: string
  readonly kind: DifferenceKind
  readonly detail: string
}

/** The result of comparing a tree with its manifest. */
export interface VerifyReport {
  readonly root: string
  readonly version: string
  readonly differences: readonly Difference[]
  /** Modified config files. These are allowed and do not count as differences. */
  readonly changedConfig: readonly Difference[]
  /** Newer versions that self-update has fetched. */
  readonly extraVersions: readonly string[]
  readonly identity: readonly IdentityNote[]
  /** Number of entries checked. */
  readonly checked: number
}

/**
 * Compares a tree with its manifest, without changing anything.
 *
 * @param options - `isImage`: also report machine-specific data as a difference
 * @throws {ImageError} not-installed, unsafe-path, not-permitted
 */
export async function verify(root: string, options: { readonly isImage: boolean }): Promise<VerifyReport> {
  const tree = openImageTree(root)
  const manifest = await installedManifest(tree)
  const found: Difference[] = []
  if (!manifest.isComplete)
    found.push({ path: PATHS.manifest, kind: 'incomplete', detail: 'an install was interrupted; run it again' })
  for (const entry of manifest.entries) found.push(...(await compare(tree, entry)))
  const identity = await findIdentity(tree)
  if (options.isImage)
    found.push(...identity.map(({ path, what }): Difference => ({ path, kind: 'identity', detail: what })))
  return {
    root,
    version: manifest.version,
    differences: found.filter(({ kind }) => kind !== 'config-changed'),
    changedConfig: found.filter(({ kind }) => kind === 'config-changed'),
    extraVersions: await tree.names(PATHS.versions),
    identity,
    checked: manifest.entries.length,
  }
}

async function compare(tree: ImageTree, entry: ManifestEntry): Promise<readonly Difference[]> {
  const { path } = entry
  const leftover = temporaryOf(path)
  const found: Difference[] =
    entry.kind === 'file' && (await tree.entry(leftover)) !== undefined
      ? [{ path: leftover, kind: 'leftover', detail: 'left by an interrupted install' }]
      : []
  const present = await tree.entry(path)
  const differs = (kind: DifferenceKind, detail: string) => [...found, { path, kind, detail }]
  if (present === undefined) return differs('missing', `${entry.kind} is missing`)
  if (entry.kind === 'text') {
    const lines = new Set((await readText(tree, path))?.text.split('\n'))
    return entry.text.split('\n').every((line) => lines.has(line))
      ? found
      : differs('changed', 'the lines added by Muster are missing')
  }
  if (present.kind !== entry.kind) return differs('kind', `is a ${present.kind}, not a ${entry.kind}`)
  if (entry.kind === 'link') {
    const target = present.kind === 'link' ? present.target : ''
    return target === entry.target ? found : differs(changedKind(entry), `points to ${target}, not ${entry.target}`)
  }
  if (tree.setsOwner && present.owner !== '0:0')
    found.push({ path, kind: 'owner', detail: `owned by ${present.owner}` })
  if ('mode' in present && present.mode !== entry.mode && entry.kind === 'directory')
    return differs('mode', `${octal(present.mode)}, not ${octal(entry.mode)}`)
  if (entry.kind === 'directory') return found
  if ('mode' in present && present.mode !== entry.mode)
    found.push({ path, kind: 'mode', detail: `${octal(present.mode)}, not ${octal(entry.mode)}` })
  return (await tree.digest(path)) === entry.sha256 ? found : differs(changedKind(entry), 'content differs')
}

function changedKind({ isConfig }: { readonly isConfig: boolean }): DifferenceKind {
  return isConfig ? 'config-changed' : 'changed'
}

function octal(mode: number): string {
  return mode.toString(8).padStart(4, '0')
}
