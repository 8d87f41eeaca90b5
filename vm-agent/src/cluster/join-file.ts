import { createHash } from 'node:crypto'
import { open, stat } from 'node:fs/promises'
import { decodeJoinText, JOIN_FILE, type JoinSettings } from '@muster/contexts/join/join-section.ts'
import type { PlaceholderSource } from '@muster/contexts/plan/placeholders.ts'
import { readUpTo } from '@muster/runtime/files/read-file.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { pathInRoot } from '../apply/disk-tree.ts'

/** Content of the file from which the agent joins a cluster. */
export type JoinFile =
  | { readonly kind: 'absent' }
  | { readonly kind: 'join'; readonly digest: string; readonly settings: JoinSettings }
  /** It cannot be used; `message` has the lines of its problems, and no secret. */
  | { readonly kind: 'bad'; readonly digest: string; readonly message: string; readonly hint: string }

/** A few lines; a larger file is not ours. */
const MAX_BYTES = 64 * 1024
const PRIVATE = 0o600
const OTHERS = 0o077
/** Problems that a message lists. */
const MAX_SHOWN = 5

/** The file of the machine below `root` as a path of this machine; links in the tree cannot lead it out. */
export async function joinFilePath(root: string): Promise<string> {
  return pathInRoot(root, JOIN_FILE)
}

/**
 * Reads it, and takes it from other users of the machine when somebody left it open to them: it holds a token, and
 * tools that write files of user-data make them readable for all unless told otherwise. Never fails: what is wrong with
 * the file is an answer too.
 */
export async function readJoinFile(root: string): Promise<JoinFile> {
  let text: string
  try {
    text = await readAndClose(await joinFilePath(root))
  } catch (error) {
    const code = systemCode(error)
    if (code === 'ENOENT' || code === 'ENOTDIR') return { kind: 'absent' }
    const message = `${JOIN_FILE} cannot be read (${code ?? 'error'})`
    return { kind: 'bad', digest: message, message, hint: 'Check the file and its rights.' }
  }
  const digest = createHash('sha256').update(text).digest('hex')
  const { settings, diagnostics } = decodeJoinText(text)
  if (settings !== undefined) return { kind: 'join', digest, settings }
  const errors = diagnostics.filter(({ severity }) => severity === 'error')
  const shown = errors.slice(0, MAX_SHOWN).map(({ message, span }) => `line ${span.start.line}: ${message}`)
  const message = `${JOIN_FILE} cannot be used: ${shown.join('; ')}`
  return { kind: 'bad', digest, message, hint: 'Correct it; the agent reads it again at once.' }
}

/** Whether the machine is to join a cluster. */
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

/** The source of placeholders while no cluster has answered: a machine that is to join waits, and any other one has none. */
export async function placeholdersWithoutAnswers(root: string): Promise<PlaceholderSource> {
  const { kind } = await readJoinFile(root)
  return kind === 'absent' ? { kind: 'no-cluster' } : { kind: 'cluster', values: new Map(), known: [] }
}
