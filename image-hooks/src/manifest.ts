import { decodeStored, storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { Type } from 'typebox'
import { ImageError } from './image-error.ts'
import type { ImageTree } from './image-tree.ts'
import { PATHS } from './layout.ts'

/**
 * One installed item. `isConfig` marks files whose local changes are preserved. `earlier` is the digest from before an
 * unfinished install.
 *
 * A `text` entry was appended to a file that Muster does not own. `madeFile` means that the file had to be created.
 */
export type ManifestEntry =
  | {
      readonly kind: 'file'
      readonly path: string
      readonly mode: number
      readonly sha256: string
      readonly earlier?: string
      readonly isConfig: boolean
    }
  | { readonly kind: 'link'; readonly path: string; readonly target: string; readonly isConfig: boolean }
  | { readonly kind: 'directory'; readonly path: string; readonly mode: number }
  | { readonly kind: 'text'; readonly path: string; readonly text: string; readonly madeFile: boolean }

/** The list of everything that was installed in a tree. */
export interface Manifest {
  readonly format: 1
  /** Version of the agent. */
  readonly version: string
  /** False while an install is in progress, so that an interrupted one can be detected. */
  readonly isComplete: boolean
  readonly entries: readonly ManifestEntry[]
  /** Directories created for the entries, canonical and parents first. */
  readonly madeDirectories: readonly string[]
}

const MAX_BYTES = 1024 * 1024

const Path = Type.String({ pattern: '^/' })
const Mode = Type.String({ pattern: '^[0-7]{4}$' })
const StoredEntry = Type.Union([
  Type.Object({
    kind: Type.Literal('file'),
    path: Path,
    mode: Mode,
    sha256: Type.String(),
    earlier: Type.Optional(Type.String()),
    isConfig: Type.Boolean(),
  }),
  Type.Object({ kind: Type.Literal('link'), path: Path, target: Type.String(), isConfig: Type.Boolean() }),
  Type.Object({ kind: Type.Literal('directory'), path: Path, mode: Mode }),
  Type.Object({
    kind: Type.Literal('text'),
    path: Path,
    text: Type.String({ minLength: 1 }),
    madeFile: Type.Boolean(),
  }),
])
const StoredManifest = Type.Object({
  format: Type.Literal(1),
  version: Type.String(),
  isComplete: Type.Boolean(),
  entries: Type.Array(StoredEntry),
  madeDirectories: Type.Array(Path),
})
const FORMAT = storedFormat('vm-agent/install-manifest', StoredManifest, {
  recovery: 'Move it out of the folder, and run "muster-agent install" again; --force overwrites the existing files.',
})

/** Reads a tree's manifest, or returns undefined if nothing is installed. @throws {StoredDataError} */
export async function readManifest(tree: ImageTree): Promise<Manifest | undefined> {
  if ((await tree.entry(PATHS.manifest)) === undefined) return undefined
  const stored = decodeStored(FORMAT, await tree.read(PATHS.manifest, MAX_BYTES), PATHS.manifest)
  const entries = stored.entries.map((entry) =>
    'mode' in entry ? { ...entry, mode: Number.parseInt(entry.mode, 8) } : entry,
  )
  return { ...stored, entries }
}

/** Reads a tree's manifest, which must exist. @throws {ImageError} not-installed */
export async function installedManifest(tree: ImageTree): Promise<Manifest> {
  const manifest = await readManifest(tree)
  if (manifest !== undefined) return manifest
  throw new ImageError('not-installed', `the agent is not installed in ${tree.root}: ${PATHS.manifest} is missing`, {
    hint: 'Run "muster-agent install" to install it.',
  })
}

/** Whether a file with this digest is unmodified since it was installed. */
export function isUnmodified(entry: ManifestEntry | undefined, sha256: string | undefined): boolean {
  return entry?.kind === 'file' && sha256 !== undefined && (entry.sha256 === sha256 || entry.earlier === sha256)
}

/** Serializes a manifest deterministically. */
export function encodeManifest(manifest: Manifest): Uint8Array {
  const entries = manifest.entries.map((entry) =>
    'mode' in entry ? { ...entry, mode: entry.mode.toString(8).padStart(4, '0') } : entry,
  )
  return new TextEncoder().encode(`${JSON.stringify({ ...manifest, entries }, undefined, 1)}\n`)
}
