import { existsSync, realpathSync, renameSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { HOST } from '@muster/packaging/architecture.ts'
import { cachedBuild } from '@muster/packaging/cached-build.ts'
import { writeStandaloneNode } from '@muster/packaging/node-binary.ts'
import type { Launcher } from './program.ts'

/** Returns the executable that we ship. It prefers the test runner's, because even a cached build takes seconds to find. */
export async function findBuiltProgram(name: Launcher): Promise<string> {
  const built = process.env['MUSTER_PROGRAMS']
  return built ? realpathSync(join(built, name)) : (await cachedBuild({ name })).file
}

/** Returns a Node.js that starts on a stock image, like the one in the executables. */
export async function findStandaloneNode(): Promise<string> {
  const path = join(dirname((await cachedBuild()).file), 'node')
  if (existsSync(path)) return path
  await writeStandaloneNode(HOST, `${path}.${process.pid}`)
  renameSync(`${path}.${process.pid}`, path)
  return path
}
