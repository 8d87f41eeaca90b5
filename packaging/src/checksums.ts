import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'

/** Writes `SHA256SUMS` for files in a folder, in the format of `sha256sum`. @returns its path */
export async function writeChecksums(folder: string, files: readonly string[]): Promise<string> {
  const lines = await Promise.all(files.map(async (file) => `${await hashFile(file)}  ${basename(file)}\n`))
  const sums = join(folder, 'SHA256SUMS')
  await writeFile(sums, lines.join(''))
  return sums
}

/** Streams a file and returns its SHA-256 in hex. */
export async function hashFile(path: string): Promise<string> {
  const hash = createHash('sha256')
  for await (const piece of createReadStream(path)) hash.update(piece)
  return hash.digest('hex')
}
