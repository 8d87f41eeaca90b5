import { createHash } from 'node:crypto'
import { open, stat } from 'node:fs/promises'
import { decodeJoinText, JOIN_FILE, type JoinSettings } from '@muster/contexts/join/join-section.ts'
import type { PlaceholderSource } from '@muster/contexts/plan/placeholders.ts'
import { readUpTo } from '@muster/runtime/files/read-file.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { pathInRoot } from '../apply/filesystem/disk-tree.ts'

/** Content of the file from which the agent joins a cluster. */
export type JoinFile =
  | { readonly kind: 'absent' }
  | { readonly kind: 'join'; readonly digest: string; readonly settings: JoinSettings }
  /** The file is unusable. `message` lists the problems by line and contains no secrets. */
  | { readonly kind: 'bad'; readonly digest: string; readonly message: string; readonly hint: string }

/** Maximum size of the join file, which normally has only a few lines. */
const MAX_BYTES = 64 * 1024
const PRIVATE = 0o600
const OTHERS = 0o077
/** Maximum number of problems listed in a message. */
const MAX_SHOWN = 5

/** Returns the host path of the join file under `root`. Links in the tree cannot escape `root`. */
export async function joinFilePath(root: string): Promise<string> {
  return pathInRoot(root, JOIN_FILE)
}

/**
 * Reads the join file and makes it private if it is not. It contains a token, and tools that write files from user-data
 * default to world-readable. Never throws: problems are returned as `bad`.
 */
export async function readJoinFile(root: string): Promise<JoinFile> {
  let text: string
  try {
    text = await readAndClose(await joinFilePath(root))
  } catch (error) {
    const code = systemCode(error)
    if (code === 'ENOENT' || code === 'ENOTDIR') return { kind: 'absent' }
    const message = `${JOIN_FILE} cannot be read (${code ?? 'error'})`
    return { kind: 'bad', digest: message, message, hint: 'Check the file and its permissions.' }
  }
  const digest = createHash('sha256').update(text).digest('hex')
  const { settings, diagnostics } = decodeJoinText(text)
  if (settings !== undefined) return { kind: 'join', digest, settings }
  const errors = diagnostics.filter(({ severity }) => severity === 'error')
  const shown = errors.slice(0, MAX_SHOWN).map(({ message, span }) => `line ${span.start.line}: ${message}`)
  const message = `${JOIN_FILE} cannot be used: ${shown.join('; ')}`
  return { kind: 'bad', digest, message, hint: 'Fix the file; the agent reloads it automatically.' }
}

/** Whether the machine is configured to join a cluster. */
export async function hasJoinFile(root: string): Promise<boolean> {
  try {
    return (await stat(await joinFilePath(root))).isFile()
  } catch {
    return false
  }
}

async function readAndClose(path: string): Promise<string> {
  const file = await open(path, 'r')
  try {
    if (((await file.stat()).mode & OTHERS) !== 0) await file.chmod(PRIVATE)
    return (await readUpTo(file, MAX_BYTES)).toString('utf8')
  } finally {
    await file.close()
  }
}

/**
 * Returns the placeholder source to use before the mesh has values: an empty cluster if a join file exists, so that
 * contexts wait, and otherwise no cluster.
 */
export async function placeholdersWithoutMesh(root: string): Promise<PlaceholderSource> {
  const { kind } = await readJoinFile(root)
  return kind === 'absent' ? { kind: 'no-cluster' } : { kind: 'cluster', values: new Map(), known: [] }
}
