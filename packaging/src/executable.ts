import { chmodSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { attachFiles } from '@muster/runtime/files/attached-files.ts'
import { DELTA_SUFFIX, encodeDelta, readDelta } from '@muster/runtime/files/executable-delta.ts'
import { type Architecture, canRun, runExecutable } from './architecture.ts'
import { cacheParts, FIXED_HASH_SEED, unseedCodeCache } from './code-cache.ts'
import { injectBlob } from './inject.ts'
import { hostNodeBinary, nodePin, writeStandaloneNode } from './node-binary.ts'
import { runTool } from './run-tool.ts'
import type { BundledPart } from './split-bundle.ts'

/** Inputs of an executable. */
export interface ExecutableInput {
  /** Root of the checkout. */
  readonly root: string
  /** Bundle of the program; intermediate files are put beside it. */
  readonly bundle: string
  readonly architecture: Architecture
  /** V8 flags to embed. */
  readonly flags: readonly string[]
  /** Folders and files to embed, relative to the checkout root. */
  readonly assets: readonly string[]
  /** Whether the program unpacks its assets at startup instead of reading them through `node:sea`. */
  readonly unpacksAssets: boolean
  /** Lazily loaded chunks to embed. */
  readonly parts: readonly BundledPart[]
  readonly cachesChunks: boolean
  readonly outfile: string
}

/** Injects a bundle, its code cache and its assets into a copy of Node. The output is reproducible. */
export async function makeExecutable(input: ExecutableInput): Promise<void> {
  const { bundle, architecture, flags, outfile } = input
  const folder = dirname(bundle)
  const node = join(folder, `node-${architecture}`)
  const { binary, changed } = await writeStandaloneNode(architecture, node)
  // Only the embedded binary can create its code cache. The rest of a blob depends only on the major version.
  const useCodeCache = canRun(architecture)
  const assets = input.assets.flatMap((path) => filesOf(input.root, path))
  const caches = useCodeCache && input.cachesChunks ? cacheParts(input.parts, node, flags) : []
  const name = basename(bundle)
  const config = {
    // This path ends up in the blob, so keep it relative for reproducibility.
    main: name,
    output: `${name}.blob`,
    disableExperimentalSEAWarning: true,
    useCodeCache,
    execArgv: flags,
    assets: Object.fromEntries([
      ...[...input.parts, ...caches].map(({ key, file }) => [key, file]),
      ...(input.unpacksAssets ? [] : assets),
    ]),
  }
  writeFileSync(join(folder, `${name}.json`), JSON.stringify(config))
  const args = ['--experimental-sea-config', `${name}.json`]
  if (useCodeCache) runExecutable(node, [...flags, FIXED_HASH_SEED, ...args], { cwd: folder })
  else runTool(hostNodeBinary(), args, { cwd: folder })
  const written = readFileSync(join(folder, `${name}.blob`))
  const blob = useCodeCache ? unseedCodeCache(written, node, flags) : written
  rmSync(node)
  mkdirSync(dirname(outfile), { recursive: true })
  await writeFile(outfile, injectBlob(binary, nodePin(architecture), changed, blob))
  chmodSync(outfile, 0o755)
  if (input.unpacksAssets) attachFiles(outfile, assets)
}

/** Expands an asset path, recursively for a folder, into sorted key and file pairs. */
export function filesOf(root: string, path: string): readonly (readonly [key: string, file: string])[] {
  const file = join(root, path)
  if (!statSync(file).isDirectory()) return [[path, file]]
  return readdirSync(file)
    .sort()
    .flatMap((entry) => filesOf(root, `${path}/${entry}`))
}

/** Writes the delta of an executable into a folder. @returns its path */
export async function writeDelta(executable: string, folder: string): Promise<string> {
  const delta = await readDelta(executable)
  if (delta === undefined) throw new Error(`${executable} is not one of our executables`)
  const file = join(folder, basename(executable) + DELTA_SUFFIX)
  mkdirSync(folder, { recursive: true })
  writeFileSync(file, encodeDelta(delta))
  return file
}
