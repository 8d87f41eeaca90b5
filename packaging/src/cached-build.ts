import { spawn } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, utimesSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { BuildError } from './build-error.ts'
import { type Bundle, bundleProgram } from './bundle.ts'
import { digestOfProgram } from './program-digest.ts'
import { type ShippedProgram, shippedProgram } from './shipped-program.ts'

/** Which executable is wanted. */
export interface CachedBuildOptions {
  /** @default 'muster-agent' */
  readonly name?: ShippedProgram['name']
  /** Output of `--version`, without spaces. @default the version in the manifest, without a commit */
  readonly version?: string
}

/** An executable of the sources as they are. It is shared: copy it, and leave it as it is. */
export interface CachedBuild {
  readonly file: string
  /** Its bill of materials. */
  readonly sbom: string
  /** Digest of all inputs, as hex: another digest is another executable. Usable in the key of another cache. */
  readonly digest: string
}

const ROOT = join(import.meta.dirname, '../..')
/** Where finished executables are kept, below their digests. */
export const BUILD_CACHE = join(ROOT, '.cache/executables')
/** Finding an executable takes seconds, as the program is bundled for its digest. */
const known = new Map<string, CachedBuild>()

/**
 * The executable of a program for the sources as they are now, from the cache, or built when it is not there: about ten
 * seconds of a processor. Of several callers at once, in any process, one builds and the others wait for it. A process
 * that asks again gets the same one, even if the sources have changed since.
 *
 * @throws {BuildError} when it cannot be built; the builder's own words were printed
 */
export async function cachedBuild({ name = 'muster-agent', version }: CachedBuildOptions = {}): Promise<CachedBuild> {
  const key = `${name} ${version ?? ''}`
  const build = known.get(key) ?? (await findOrBuild(shippedProgram(name), version))
  known.set(key, build)
  return build
}

async function findOrBuild(program: ShippedProgram, version: string | undefined): Promise<CachedBuild> {
  // Bundling takes half of the time, and the builder does it again: in a fresh checkout there is nothing to look for.
  if (!hasBuildOf(program)) return buildUnderLock(program, version)
  const work = mkdtempSync(join(tmpdir(), 'muster-digest-'))
  try {
    const { digest } = await bundleWithDigest(program, { folder: work, version })
    const ready = takeCached(program, digest)
    if (ready !== undefined) return ready
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
  return buildUnderLock(program, version)
}

/** Bundles a program and says what its executable will be made of. */
export async function bundleWithDigest(
  program: ShippedProgram,
  { folder, version }: { readonly folder: string; readonly version: string | undefined },
): Promise<{ readonly bundle: Bundle; readonly outfile: string; readonly digest: string }> {
  const outfile = join(folder, `${program.name}.cjs`)
  const bundle = await bundleProgram({ root: ROOT, program, outfile, commit: undefined, version })
  return { bundle, outfile, digest: digestOfProgram({ root: ROOT, program, main: outfile, parts: bundle.parts }) }
}

/** The finished executable of a digest, noted as used now; undefined when there is none. */
export function takeCached({ name }: ShippedProgram, digest: string): CachedBuild | undefined {
  const file = join(BUILD_CACHE, digest, name)
  if (!existsSync(file)) return undefined
  const now = systemClock.now() / 1000
  utimesSync(dirname(file), now, now)
  return { file, sbom: `${file}.cdx.json`, digest }
}

/** Whether an executable of a program is there, of whatever sources. */
function hasBuildOf({ name }: ShippedProgram): boolean {
  return existsSync(BUILD_CACHE) && readdirSync(BUILD_CACHE).some((entry) => existsSync(join(BUILD_CACHE, entry, name)))
}

/** The builder finds the digest itself: the sources may change while it waits for its turn. */
async function buildUnderLock(program: ShippedProgram, version: string | undefined): Promise<CachedBuild> {
  mkdirSync(BUILD_CACHE, { recursive: true })
  const builder = join(import.meta.dirname, 'build-cached.ts')
  const command = [process.execPath, builder, program.name, ...(version === undefined ? [] : [version])]
  const child = spawn('flock', [join(BUILD_CACHE, `${program.name}.lock`), ...command], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  let folder = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    folder += text
  })
  const code = await new Promise<number>((resolve, reject) =>
    child.on('error', reject).on('close', (status) => resolve(status ?? 1)),
  )
  const built = code === 0 ? takeCached(program, basename(folder.trim())) : undefined
  if (built !== undefined) return built
  throw new BuildError(`${program.name} could not be built`, 'See what the builder printed above.')
}
