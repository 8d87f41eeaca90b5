import { existsSync, mkdirSync, mkdtempDisposableSync, readdirSync, renameSync, rmSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { type Architecture, HOST } from './architecture.ts'
import { reuseBuild, touchEntry } from './build-index.ts'
import { finishProgram } from './build-program.ts'
import { bundleProgram } from './bundle.ts'
import { digestOfProgram } from './program-digest.ts'
import { type ShippedProgram, shippedProgram } from './shipped-program.ts'

/** Selects the executable to build. */
export interface CachedBuildOptions {
  /** @default 'muster-agent' */
  readonly name?: ShippedProgram['name']
  /** @default this machine's */
  readonly architecture?: Architecture
}

/** An executable built from the current sources. It is shared, so copy it instead of modifying it. */
export interface CachedBuild {
  readonly file: string
  /** Path of its SBOM. */
  readonly sbom: string
  /** Hex digest of all build inputs. Suitable for use in other cache keys. */
  readonly digest: string
}

const ROOT = join(import.meta.dirname, '../..')
/** Cache of finished executables, with one folder per digest. */
const BUILD_CACHE = join(ROOT, '.cache/executables')
/** Concurrent callers share one build. */
const known = new Map<string, Promise<CachedBuild>>()
const MIN_CACHED = 6
/** Builds used within this time are kept, since another process may be about to copy them. */
const IN_USE_MS = 3_600_000
/** Hard limit on the number of cached builds, however recently they were used. */
const MAX_CACHED = 20

/**
 * Returns a program's executable for the current sources, building it if it is not cached (a few CPU seconds). Within
 * one process the result is memoized for as long as it is cached, even if the sources change.
 *
 * @throws {BuildError}
 */
export async function cachedBuild({
  name = 'muster-agent',
  architecture = HOST,
}: CachedBuildOptions = {}): Promise<CachedBuild> {
  const key = `${name} ${architecture}`
  const build = known.get(key) ?? reuseBuild(ROOT, key, () => findOrBuild(shippedProgram(name), architecture))
  known.set(key, build)
  const built = await build
  if (!existsSync(built.file)) {
    // Another process has evicted it, because this one has not used it for an hour.
    if (known.get(key) === build) known.delete(key)
    return await cachedBuild({ name, architecture })
  }
  touchEntry(dirname(built.file))
  return built
}

async function findOrBuild(program: ShippedProgram, architecture: Architecture): Promise<CachedBuild> {
  mkdirSync(BUILD_CACHE, { recursive: true })
  using draft = mkdtempDisposableSync(join(BUILD_CACHE, 'draft-'))
  const outfile = join(draft.path, `${program.name}.cjs`)
  const bundle = await bundleProgram({ root: ROOT, program, outfile, commit: undefined })
  const agent = program.carriesAgent ? await cachedBuild({ architecture }) : undefined
  const target = { root: ROOT, architecture }
  const digest = digestOfProgram({ ...target, program, main: outfile, parts: bundle.parts, agentDigest: agent?.digest })
  const folder = join(BUILD_CACHE, digest)
  const file = join(folder, program.name)
  const now = systemClock.now()
  if (!existsSync(file)) {
    removeOld(now)
    const out = join(draft.path, 'finished')
    await finishProgram({ ...target, out, epoch: 0 }, program, { bundle, outfile, agent: agent?.file })
    try {
      renameSync(out, folder)
    } catch (error) {
      // Another process may have built the same file in the meantime.
      if (!existsSync(file)) throw error
    }
  }
  return { file, sbom: `${file}.cdx.json`, digest }
}

/** Evicts old builds, and the drafts of killed processes. */
function removeOld(now: number): void {
  const old = readdirSync(BUILD_CACHE)
    // Other processes may delete entries concurrently.
    .map((name) => ({ name, usedAt: statSync(join(BUILD_CACHE, name), { throwIfNoEntry: false })?.mtimeMs ?? 0 }))
    .sort((a, b) => b.usedAt - a.usedAt)
    .filter(({ usedAt }, position) => position >= MAX_CACHED || (position >= MIN_CACHED && now - usedAt > IN_USE_MS))
  for (const { name } of old) rmSync(join(BUILD_CACHE, name), { recursive: true, force: true })
}
