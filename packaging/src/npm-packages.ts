import { createHash } from 'node:crypto'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempDisposableSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { architectureOf } from './architecture.ts'
import { reuseBuild, touchEntry } from './build-index.ts'
import type { BuiltProgram } from './build-program.ts'
import { type BundleInput, bundleModules } from './bundle.ts'
import { cachedBuild } from './cached-build.ts'
import { copyExamples } from './examples.ts'
import { filesOf, writeDelta } from './executable.ts'
import { runTool } from './run-tool.ts'
import { shippedProgram } from './shipped-program.ts'

/** The Linux programs whose deltas come with the CLI; see `cli/src/platform/linux-programs.ts`. */
export const PACKED_PROGRAMS = ['muster-agent', 'muster-cloud-agent', 'muster-coordinator'] as const

const CLI_PACKAGE = 'muster-cli'
/** Three folders deep like the sources, so that the code finds the templates by the same relative path. */
const CODE_FOLDER = 'lib/cli/code'
const ROOT = join(import.meta.dirname, '../..')
const CACHE = join(ROOT, '.cache/npm')
/** Cached packages that were not used for this long are deleted. */
const IN_USE_MS = 3_600_000

/**
 * npm only warns about `engines`, and an older Node would fail with a syntax error. Node's default folder for compiled
 * code is in /tmp, where another user could have put code of her own.
 */
const LAUNCHER = `#!/usr/bin/env node
if (Number.parseInt(process.versions.node, 10) < 26) {
  console.error('muster needs Node.js 26 or newer, and this is ' + process.version + '. See https://nodejs.org/en/download')
  process.exit(78)
}
const { isAbsolute, join } = require('node:path')
const { XDG_CACHE_HOME = '' } = process.env
const cache = isAbsolute(XDG_CACHE_HOME) ? XDG_CACHE_HOME : join(require('node:os').homedir(), '.cache')
if (isAbsolute(cache)) require('node:module').enableCompileCache(join(cache, 'muster-cli'))
require('./${CODE_FOLDER}/main.js')
`

type CliInput = Pick<BundleInput, 'root' | 'commit' | 'version'>

/** Builds the npm package, which has no dependencies and suits every system. @returns the tarball, in `out` */
export async function makeCliPackage(
  input: CliInput & { readonly out: string },
  built: readonly Pick<BuiltProgram, 'program' | 'file'>[],
): Promise<string> {
  using work = mkdtempDisposableSync(join(tmpdir(), 'muster-npm-'))
  await writeCliPackage(input, built, work.path)
  return pack(work.path, input.out)
}

/** Writes the files of the npm package into a folder. */
export async function writeCliPackage(
  input: CliInput,
  built: readonly Pick<BuiltProgram, 'program' | 'file'>[],
  folder: string,
): Promise<void> {
  await layCliPackage(input, folder)
  const packed = built.filter(({ program }) => PACKED_PROGRAMS.some((name) => name === program.name))
  await addDeltas(
    folder,
    packed.map(({ file }) => file),
  )
}

/** @returns the version */
async function layCliPackage(input: CliInput, folder: string): Promise<string> {
  const { root } = input
  const program = shippedProgram('muster')
  const version = await bundleModules({ ...input, program }, join(folder, CODE_FOLDER))
  for (const path of [...program.assets, 'LICENSE', 'CHANGELOG.md'])
    cpSync(join(root, path), join(folder, path), { recursive: true })
  cpSync(join(root, 'packaging/npm/README.md'), join(folder, 'README.md'))
  copyExamples(root, folder)
  writeFileSync(join(folder, 'muster.js'), LAUNCHER, { mode: 0o755 })
  writeManifest(folder, {
    name: CLI_PACKAGE,
    version,
    description: program.summary,
    type: 'commonjs',
    bin: { muster: 'muster.js' },
    engines: { node: '>=26' },
  })
  return version
}

async function addDeltas(folder: string, executables: readonly string[]): Promise<void> {
  for (const file of executables) await writeDelta(file, join(folder, 'programs', architectureOf(file)))
}

function pack(folder: string, out: string): string {
  const name = runTool('npm', ['pack', '--offline', '--silent', '--pack-destination', out], { cwd: folder }).trim()
  return join(out, name)
}

function writeManifest(folder: string, fields: object): void {
  writeFileSync(join(folder, 'package.json'), `${JSON.stringify({ ...fields, license: 'Apache-2.0' }, undefined, 2)}\n`)
}

/** Returns the package for the current sources and this machine's architecture. It is shared, so do not modify it. */
export async function cachedCliPackage(): Promise<{ readonly file: string; readonly version: string }> {
  const built = await reuseBuild(ROOT, CLI_PACKAGE, findOrPack)
  touchEntry(built.file)
  return built
}

async function findOrPack() {
  using work = mkdtempDisposableSync(join(tmpdir(), 'muster-npm-'))
  const version = await layCliPackage({ root: ROOT, commit: undefined }, work.path)
  const inputs = filesOf(work.path, '.').flatMap(([key, file]) => [key, readFileSync(file)])
  // The path of a cached executable includes its digest.
  const executables = await Promise.all(PACKED_PROGRAMS.map(async (name) => (await cachedBuild({ name })).file))
  const file = await cached([...inputs, ...executables], async (out) => {
    await addDeltas(work.path, executables)
    return pack(work.path, out)
  })
  return { file, version }
}

/** Concurrent callers may both build the file. It gets its final name only once it is complete. */
async function cached(
  inputs: readonly (string | Uint8Array)[],
  make: (out: string) => Promise<string>,
): Promise<string> {
  const hash = createHash('sha256')
  for (const input of inputs) hash.update(`\0${input.length}\0`).update(input)
  const file = join(CACHE, `${hash.digest('hex').slice(0, 32)}.tgz`)
  const now = systemClock.now()
  if (!existsSync(file)) {
    mkdirSync(CACHE, { recursive: true })
    for (const old of readdirSync(CACHE).map((name) => join(CACHE, name))) {
      const usedAt = statSync(old, { throwIfNoEntry: false })?.mtimeMs ?? now
      if (now - usedAt > IN_USE_MS) rmSync(old, { recursive: true, force: true })
    }
    using draft = mkdtempDisposableSync(join(CACHE, 'draft-'))
    renameSync(await make(draft.path), file)
  }
  return file
}
