import { mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { compareVersions } from '@muster/protocol/wire/releases/version.ts'
import { cacheFolder } from '../machine-cache.ts'
import { outputOf, PROJECT_ROOT, startProgram } from '../program.ts'
import { RELEASES } from './releases.ts'

/** The latest release before this checkout's version, as its own sources have built it. */
export interface PreviousRelease {
  /** As its programs print it. */
  readonly version: string
  /** The folder with its executables. */
  readonly programs: string
  /** The tarball of its npm package. */
  readonly cliPackage: string
  /** The npm package of the Node.js that its gateways download. */
  readonly node: { readonly name: string; readonly tarball: string }
}

/** What the programs of this checkout print as their version in tests. */
export const CURRENT_VERSION: string = JSON.parse(readFileSync(join(PROJECT_ROOT, 'package.json'), 'utf8')).version

const BUILDER = join(import.meta.dirname, 'build-release.ts')
let known: Promise<PreviousRelease> | undefined

/** Returns the previous release. The first call on a machine builds it from git's history, which takes minutes. */
export function previousRelease(): Promise<PreviousRelease> {
  known ??= findOrBuild()
  return known
}

async function findOrBuild(): Promise<PreviousRelease> {
  const release = RELEASES.findLast(({ version }) => compareVersions(version, CURRENT_VERSION) < 0)
  if (release === undefined) throw new Error(`tests/releases/releases.ts has no release before ${CURRENT_VERSION}`)
  const cache = cacheFolder(process.env, 'releases')
  mkdirSync(cache, { recursive: true })
  const builder = startProgram('flock', ['--no-fork', join(cache, 'lock'), process.execPath, BUILDER, release.commit])
  return JSON.parse(await outputOf(builder))
}
