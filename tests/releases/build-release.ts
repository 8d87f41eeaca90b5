import { globSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { basename, join } from 'node:path'
import { HOST } from '@muster/packaging/architecture.ts'
import { decodeDelta } from '@muster/runtime/files/executable-delta.ts'
import { downloadNode } from '@muster/runtime/workstation/node-package.ts'
import { cachedEntry, cacheFolder } from '../machine-cache.ts'
import { outputOf, PROJECT_ROOT, startProgram } from '../program.ts'
import type { PreviousRelease } from './previous-release.ts'

/*
 * Prints the `PreviousRelease` of a commit as JSON, and builds it unless it is cached. Usage: `node build-release.ts
 * COMMIT`, under the lock of the cache.
 */

const [, , commit = ''] = process.argv
const entry = await cachedEntry(cacheFolder(process.env, 'releases'), { kind: 'release', digest: commit }, build)
const programs = join(entry, 'dist')
const [cliPackage = ''] = globSync(join(programs, 'muster-cli-*.tgz'))
const [tarball = ''] = globSync(join(entry, 'node/*.tgz'))
const version = (await run(join(programs, 'muster'), ['--version'])).trim()
const node = { name: basename(tarball).replace(/-[\d.]+\.tgz$/, ''), tarball }
process.stdout.write(JSON.stringify({ version, programs, cliPackage, node } satisfies PreviousRelease))

/** Uses only the release's documented command, because its modules are not those of today. */
async function build(draft: string): Promise<void> {
  if ((await startProgram('git', ['cat-file', '-e', `${commit}^{commit}`]).ended).code !== 0) {
    throw new Error(
      `The previous release is built from commit ${commit}, which this checkout does not have. ` +
        'In a shallow clone, run "git fetch --unshallow". An archive of the sources has no history, so clone the repository.',
    )
  }
  const [source, dist, nodeFolder] = [join(draft, 'source'), join(draft, 'dist'), join(draft, 'node')]
  await run('git', ['clone', '--quiet', '--shared', '--no-checkout', PROJECT_ROOT, source])
  await run('git', ['checkout', '--quiet', commit], source)
  await run('npm', ['run', 'build:bin', '--', '--out', dist], source)

  const delta = `package/programs/${HOST}/muster-agent.delta`
  await run('tar', ['-xzf', ...globSync(join(dist, 'muster-cli-*.tgz')), delta], source)
  mkdirSync(nodeFolder)
  await downloadNode(decodeDelta(readFileSync(join(source, delta))).node, nodeFolder)
  for (const folder of [source, join(nodeFolder, 'package')]) rmSync(folder, { recursive: true })
}

function run(program: string, args: readonly string[], cwd = PROJECT_ROOT): Promise<string> {
  return outputOf(startProgram(program, args, { cwd }))
}
