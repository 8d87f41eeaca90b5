import { chmodSync, copyFileSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { attachFiles } from '@muster/runtime/files/attached-files.ts'
import postject from 'postject'
import { architectureOf, HOST, runExecutable, tripletOf } from './architecture.ts'
import { FIXED_HASH_SEED, unseedCodeCache } from './code-cache.ts'
import { runTool } from './run-tool.ts'
import type { BundledPart } from './split-bundle.ts'

/** Inputs of an executable. */
export interface ExecutableInput {
  /** Root of the checkout. */
  readonly root: string
  /** Bundle of the program; intermediate files are put beside it. */
  readonly bundle: string
  /** A stripped Node binary; see {@link stripNode}. */
  readonly node: string
  /** V8 flags to embed. */
  readonly flags: readonly string[]
  /** Folders and files to embed, relative to the checkout root. */
  readonly assets: readonly string[]
  /** Whether the program unpacks its assets at startup instead of reading them through `node:sea`. */
  readonly unpacksAssets: boolean
  /** Lazily loaded chunks to embed. */
  readonly parts: readonly BundledPart[]
  readonly outfile: string
}

/** Sentinel in the Node binary that records whether it contains an application. */
const FUSE = 'NODE_SEA_FUSE_fce680ab2cc467b6e072b8b5df1996b2'

/** Copies a Node binary and strips its symbols. This must precede injection, or stripping would remove the blob. */
export function stripNode(from: string, to: string): void {
  mkdirSync(dirname(to), { recursive: true })
  copyFileSync(from, to)
  chmodSync(to, 0o755)
  const architecture = architectureOf(to)
  runTool(architecture === HOST ? 'strip' : `${tripletOf(architecture)}-strip`, ['--strip-all', to])
}

/** Injects a bundle, its code cache and its assets into a copy of Node. The output is reproducible. */
export async function makeExecutable(input: ExecutableInput): Promise<void> {
  const { bundle, node, flags, outfile } = input
  const assets = input.assets.flatMap((path) => filesOf(input.root, path))
  const folder = dirname(bundle)
  const name = basename(bundle)
  const config = {
    // This path ends up in the blob, so keep it relative for reproducibility.
    main: name,
    output: `${name}.blob`,
    disableExperimentalSEAWarning: true,
    useCodeCache: true,
    execArgv: flags,
    assets: Object.fromEntries([
      ...input.parts.map(({ key, file }) => [key, file]),
      ...(input.unpacksAssets ? [] : assets),
    ]),
  }
  writeFileSync(join(folder, `${name}.json`), JSON.stringify(config))
  runExecutable(node, [...flags, FIXED_HASH_SEED, '--experimental-sea-config', `${name}.json`], { cwd: folder })
  const blob = unseedCodeCache(readFileSync(join(folder, `${name}.blob`)), node, flags)
  mkdirSync(dirname(outfile), { recursive: true })
  copyFileSync(node, outfile)
  chmodSync(outfile, 0o755)
  await withoutWarnings(() => postject.inject(outfile, 'NODE_SEA_BLOB', Buffer.from(blob), { sentinelFuse: FUSE }))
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

/** Silences the injector's warnings about note sections that stripping has removed. */
async function withoutWarnings(work: () => Promise<void>): Promise<void> {
  const { warn, error, log } = console
  const silent = () => undefined
  Object.assign(console, { warn: silent, error: silent, log: silent })
  try {
    await work()
  } finally {
    Object.assign(console, { warn, error, log })
  }
}
