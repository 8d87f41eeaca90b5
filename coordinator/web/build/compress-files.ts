import { readdir, readFile, writeFile } from 'node:fs/promises'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'

/** Minimum file size to compress. Smaller files gain too little. */
const MIN_BYTES = 1024

/**
 * Writes `NAME.gz` next to each text file in a folder. Brotli would save browsers another 8%, but its copies would add
 * 1.6 MB to what `muster up` uploads.
 */
export async function compressFiles(folder: string): Promise<void> {
  const entries = await readdir(folder, { recursive: true, withFileTypes: true })
  const texts = entries.filter((entry) => entry.isFile() && /\.(js|json|css|html|svg)$/.test(entry.name))
  const paths = texts.map(({ parentPath, name }) => join(parentPath, name)).values()
  const work = async () => {
    for (const path of paths) await compressFile(path)
  }
  await Promise.all(Array.from({ length: availableParallelism() }, work))
}

async function compressFile(path: string): Promise<void> {
  const content = await readFile(path)
  if (content.length < MIN_BYTES) return
  await writeFile(`${path}.gz`, await promisify(gzip)(content, { level: 9 }))
}
