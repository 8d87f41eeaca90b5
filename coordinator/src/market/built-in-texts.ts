import { existsSync } from 'node:fs'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { ReadyText, ReadyTexts } from '@muster/clusters/sharing/ready-entries.ts'
import { compareStrings } from '@muster/protocol/compare-strings.ts'

/** Reads the built-in contexts and definitions below the installation's root; undefined if their folders are missing. */
export async function readReadyTexts(root: string): Promise<ReadyTexts | undefined> {
  const [library, clusters] = [join(root, 'contexts', 'library'), join(root, 'clusters', 'library')]
  if (!existsSync(library) || !existsSync(clusters)) return undefined
  return { contexts: await readTexts(library, '.context'), clusters: await readTexts(clusters, '.yaml') }
}

async function readTexts(folder: string, ending: string): Promise<readonly ReadyText[]> {
  const files = (await readdir(folder)).filter((file) => file.endsWith(ending)).sort(compareStrings)
  const read = async (file: string) => ({
    name: file.slice(0, -ending.length),
    text: await readFile(join(folder, file), 'utf8'),
  })
  return await Promise.all(files.map(read))
}
