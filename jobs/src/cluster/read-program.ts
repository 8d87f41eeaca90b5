import { createHash } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { getAsset, getAssetKeys, isSea } from 'node:sea'

/** The code that runs on the cluster. */
export interface ClusterProgram {
  /** The source that starts a session, and requests the rest if the cluster lacks it. */
  readonly loader: string
  /** Contents by relative path. */
  readonly files: Readonly<Record<string, string>>
  readonly digest: string
}

const FOLDER = 'jobs/python/'

/** Reads `jobs/python/`. */
export function readProgram(): ClusterProgram {
  // This module must be as deep as the bundle is in the npm package.
  const onDisk = (name: string) => join(import.meta.dirname, '../../..', FOLDER, name)
  const read = (name: string) => (isSea() ? getAsset(FOLDER + name, 'utf8') : readFileSync(onDisk(name), 'utf8'))
  const names = isSea()
    ? getAssetKeys().flatMap((key) => (key.startsWith(FOLDER) ? key.slice(FOLDER.length) : []))
    : readdirSync(onDisk(''), { recursive: true, encoding: 'utf8' }).map((name) => name.replaceAll('\\', '/'))
  const sources = names.filter((name) => /\.(py|sh)$/.test(name) && name !== 'loader.py').toSorted()
  const files = Object.fromEntries(sources.map((name) => [name, read(name)]))
  const digest = createHash('sha256').update(JSON.stringify(files)).digest('hex').slice(0, 16)
  return { loader: read('loader.py'), files, digest }
}
