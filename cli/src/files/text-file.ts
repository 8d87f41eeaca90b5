import { open } from 'node:fs/promises'
import { decodeText } from '@muster/protocol/encoding/text.ts'
import { readUpTo } from '@muster/runtime/files/read-file.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { Terminal } from '@muster/runtime/workstation/terminal/terminal.ts'

/** File name that stands for standard input. */
export const STANDARD_INPUT = '-'

/**
 * Reads a user's text file, or standard input for `-`.
 *
 * @throws {CliError} bad-file - the file is unreadable or too large; {TextError}
 */
export async function readTextFile(terminal: Terminal, file: string, maxBytes: number): Promise<string> {
  return textOfFile(await readBytes(terminal, file, maxBytes), file, maxBytes)
}

/** Decodes the result of {@link readBytes}. @throws {CliError} bad-file - it is too large; {TextError} */
export function textOfFile(bytes: Uint8Array, file: string, maxBytes: number): string {
  const source = file === STANDARD_INPUT ? 'Standard input' : file
  if (bytes.length <= maxBytes) return decodeText(bytes, source)
  throw new CliError('bad-file', `${source} is larger than ${Math.floor(maxBytes / 1024)} KiB`, {
    hint: 'Check that it is the right file.',
  })
}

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
