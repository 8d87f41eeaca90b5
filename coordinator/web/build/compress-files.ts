import { readdir, readFile, writeFile } from 'node:fs/promises'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { brotliCompress, constants, gzip } from 'node:zlib'

/** Files below this size gain nothing that anybody would notice. */
const MIN_BYTES = 1024

/**
 * Writes `NAME.br` and `NAME.gz` beside each text file of a folder, as small as they get: it is done once, when the pages
 * are built, and never while somebody waits.
 */
export async function compressFiles(folder: string): Promise<void> {
  const entries = await readdir(folder, { recursive: true, withFileTypes: true })
  const texts = entries.filter((entry) => entry.isFile() && /\.(js|css|html|svg)$/.test(entry.name))
  // This is most of the build: it takes all processors.
  const paths = texts.map(({ parentPath, name }) => join(parentPath, name)).values()
  const work = async () => {
    for (const path of paths) await compressFile(path)
  }
  await Promise.all(Array.from({ length: availableParallelism() }, work))
}

async function compressFile(path: string): Promise<void> {
  const content = await readFile(path)
  if (content.length < MIN_BYTES) return
  const params = { [constants.BROTLI_PARAM_SIZE_HINT]: content.length }
  await writeFile(`${path}.br`, await promisify(brotliCompress)(content, { params }))
  await writeFile(`${path}.gz`, await promisify(gzip)(content, { level: 9 }))
}
