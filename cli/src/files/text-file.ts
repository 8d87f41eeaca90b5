import { open } from 'node:fs/promises'
import { readUpTo } from '@muster/runtime/files/read-file.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { Terminal } from '@muster/runtime/workstation/terminal/terminal.ts'

/** File name that stands for standard input. */
export const STANDARD_INPUT = '-'

/**
 * Reads a file, or standard input for `-`. Returns at most `maxBytes` + 1 bytes, so that the caller can detect an
 * oversized file.
 *
 * @throws {CliError} bad-file - the file is unreadable
 */
export async function readBytes(terminal: Terminal, file: string, maxBytes: number): Promise<Uint8Array> {
  if (file === STANDARD_INPUT) return await terminal.readInput(maxBytes)
  try {
    await using handle = await open(file, 'r')
    if ((await handle.stat()).isDirectory()) throw new Error('it is a directory')
    return await readUpTo(handle, maxBytes)
  } catch (cause) {
    throw new CliError('bad-file', `Cannot read ${file}: ${reasonOf(cause)}`, {
      cause,
      hint: 'Check the path and its permissions, or use "-" to read standard input.',
    })
  }
}

const REASONS: Readonly<Record<string, string>> = {
  ENOENT: 'no such file',
  EACCES: 'permission denied',
  EISDIR: 'it is a directory',
  ENOTDIR: 'a path component is not a directory',
  ELOOP: 'too many levels of symbolic links',
}

function reasonOf(cause: unknown): string {
  if (!(cause instanceof Error)) return String(cause)
  const code = 'code' in cause ? String(cause.code) : ''
  return REASONS[code] ?? cause.message
}
