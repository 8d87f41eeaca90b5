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

/** Reads a tree's manifest, or returns undefined if nothing is installed. @throws {ImageError} damaged-manifest */
export async function readManifest(tree: ImageTree): Promise<Manifest | undefined> {
  if ((await tree.entry(PATHS.manifest)) === undefined) return undefined
  const text = new TextDecoder().decode(await tree.read(PATHS.manifest, MAX_BYTES))
  const manifest = decodeManifest(text)
  if (manifest !== undefined) return manifest
  throw new ImageError('damaged-manifest', `${PATHS.manifest} is not a valid install manifest`, {
    hint: `Delete ${PATHS.manifest} and run "muster-agent install" again; --force overwrites the existing files.`,
  })
}

/** Reads a tree's manifest, which must exist. @throws {ImageError} not-installed, damaged-manifest */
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

/** @returns undefined if the text is not a manifest in this format */
function decodeManifest(text: string): Manifest | undefined {
  const value = parse(text)
  if (!isRecord(value) || value['format'] !== 1 || typeof value['version'] !== 'string') return undefined
  const { entries, madeDirectories } = value
  if (!Array.isArray(entries) || !Array.isArray(madeDirectories)) return undefined
  const decoded = entries.map(decodeEntry)
  if (decoded.includes(undefined) || !madeDirectories.every(isPath)) return undefined
  return {
    format: 1,
    version: value['version'],
    isComplete: value['isComplete'] === true,
    entries: decoded.filter((entry) => entry !== undefined),
    madeDirectories,
  }
}

function decodeEntry(value: unknown): ManifestEntry | undefined {
  if (!isRecord(value)) return undefined
  const { kind, path, sha256, earlier, target, text } = value
  const isConfig = value['isConfig'] === true
  if (!isPath(path)) return undefined
  const mode = typeof value['mode'] === 'string' ? Number.parseInt(value['mode'], 8) : Number.NaN
  if (kind === 'file' && typeof sha256 === 'string' && mode <= 0o7777) {
    return { kind, path, mode, sha256, isConfig, ...(typeof earlier === 'string' ? { earlier } : {}) }
  }
  if (kind === 'link' && typeof target === 'string') return { kind, path, target, isConfig }
  if (kind === 'directory' && mode <= 0o7777) return { kind, path, mode }
  if (kind === 'text' && typeof text === 'string' && text !== '')
    return { kind, path, text, madeFile: value['madeFile'] === true }
  return undefined
}

function isPath(value: unknown): value is string {
  return typeof value === 'string' && value.startsWith('/') && value.length < 4096
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}
