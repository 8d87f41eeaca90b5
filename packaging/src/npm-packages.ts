import { createHash } from 'node:crypto'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { type Architecture, HOST } from './architecture.ts'
import { type BundleInput, bundleModules } from './bundle.ts'
import { cachedBuild } from './cached-build.ts'
import { filesOf } from './executable.ts'
import { runTool } from './run-tool.ts'
import { shippedProgram } from './shipped-program.ts'

/** The programs that the CLI uploads to gateways; see `cli/src/platform/linux-programs.ts`. */
export const UPLOADED_PROGRAMS = ['muster-cloud-agent', 'muster-coordinator', 'muster-agent'] as const

const CLI_PACKAGE = 'muster-cli'
/** Three folders deep like the sources, so that the code finds the templates by the same relative path. */
const CODE_FOLDER = 'lib/cli/code'
const ROOT = join(import.meta.dirname, '../..')
const CACHE = join(ROOT, '.cache/npm')
/** Cached packages that were not used for this long are deleted. */
const IN_USE_MS = 3_600_000

/** npm only warns about `engines`, and an older Node would fail with a syntax error. */
const LAUNCHER = `#!/usr/bin/env node
if (Number.parseInt(process.versions.node, 10) < 24) {
  console.error('muster needs Node.js 24 or newer, and this is ' + process.version + '. See https://nodejs.org/en/download')
  process.exit(78)
}
import('./${CODE_FOLDER}/main.js')
`

type CliInput = Pick<BundleInput, 'root' | 'commit'>

/** Builds the CLI as an npm package without dependencies or native code. @returns the tarball, in `out` */
export async function makeCliPackage(input: CliInput & { readonly out: string }): Promise<string> {
  using work = temporaryFolder(tmpdir())
  await layCliPackage(input, work.path)
  return pack(work.path, input.out)
}

/** @returns the version */
async function layCliPackage({ root, commit }: CliInput, folder: string): Promise<string> {
  const program = shippedProgram('muster')
  const version = await bundleModules({ root, commit, program }, join(folder, CODE_FOLDER))
  for (const path of [...program.assets, 'LICENSE']) cpSync(join(root, path), join(folder, path), { recursive: true })
  writeFileSync(join(folder, 'muster.js'), LAUNCHER, { mode: 0o755 })
  writeManifest(folder, {
    name: CLI_PACKAGE,
    version,
    description: program.summary,
    type: 'module',
    bin: { muster: 'muster.js' },
    engines: { node: '>=24' },
  })
  return version
}

function pack(folder: string, out: string): string {
  const name = runTool('npm', ['pack', '--offline', '--silent', '--pack-destination', out], { cwd: folder }).trim()
  return join(out, name)
}

/**
 * Builds the package that carries the Linux executables of one architecture. It has no `os` or `cpu` field, because
 * the files are uploaded and never run where it is installed. `npm pack` would take minutes for them.
 *
 * @returns the tarball, in `out`
 */
export function makeCompanionPackage(
  files: readonly string[],
  { out, version, gzipLevel }: { readonly out: string; readonly version: string; readonly gzipLevel: number },
  architecture: Architecture = HOST,
): string {
  const name = `muster-linux-${architecture}`
  using work = temporaryFolder(tmpdir())
  const folder = join(work.path, 'package')
  mkdirSync(folder)
  for (const file of [...files, join(ROOT, 'LICENSE')]) symlinkSync(file, join(folder, basename(file)))
  const description = `The Linux executables (${architecture}) that ${CLI_PACKAGE} uploads to gateways`
  writeManifest(folder, { name, version, description })
  const tarball = join(out, `${name}-${version}.tgz`)
  runTool('tar', [
    ...['--create', '--file', tarball, '--directory', work.path, '--dereference'],
    ...['--sort=name', '--mtime=@0', '--owner=0', '--group=0', '--numeric-owner', '--mode=u+w,go+rX,go-w'],
    ...[`--use-compress-program=gzip -n -${gzipLevel}`, 'package'],
  ])
  return tarball
}

function writeManifest(folder: string, fields: object): void {
  writeFileSync(join(folder, 'package.json'), `${JSON.stringify({ ...fields, license: 'Apache-2.0' }, undefined, 2)}\n`)
}

/** Returns the CLI's tarball for the current sources. It is shared, so do not modify it. */
export async function cachedCliPackage(): Promise<{ readonly file: string; readonly version: string }> {
  using work = temporaryFolder(tmpdir())
  const version = await layCliPackage({ root: ROOT, commit: undefined }, work.path)
  const inputs = filesOf(work.path, '.').flatMap(([key, file]) => [key, readFileSync(file)])
  return { file: cached(inputs, (out) => pack(work.path, out)), version }
}

/** Returns both tarballs for the current sources, for `npm install --global --offline CLI PROGRAMS`. */
export async function cachedNpmPackages(): Promise<{ readonly cli: string; readonly programs: string }> {
  const { file: cli, version } = await cachedCliPackage()
  const files: string[] = []
  for (const name of UPLOADED_PROGRAMS) files.push((await cachedBuild({ name })).file)
  // The path of a cached executable includes its digest.
  const inputs = [version, ...files, readFileSync(import.meta.filename)]
  return { cli, programs: cached(inputs, (out) => makeCompanionPackage(files, { out, version, gzipLevel: 1 })) }
}

/** Concurrent callers may both build the file. It gets its final name only once it is complete. */
function cached(inputs: readonly (string | Uint8Array)[], make: (out: string) => string): string {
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
    using draft = temporaryFolder(CACHE)
    renameSync(make(draft.path), file)
  }
  utimesSync(file, now / 1000, now / 1000)
  return file
}

function temporaryFolder(parent: string): Disposable & { readonly path: string } {
  const path = mkdtempSync(join(parent, 'muster-npm-'))
  return { path, [Symbol.dispose]: () => rmSync(path, { recursive: true, force: true }) }
}
