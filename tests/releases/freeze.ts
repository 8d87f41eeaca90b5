import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { CURRENT_VERSION as version } from './previous-release.ts'
import { recordCoordinator } from './record/coordinator.ts'
import { recordJobs } from './record/jobs.ts'
import { recordMachine } from './record/machine.ts'
import { RELEASES } from './releases.ts'
import { collectSchemas } from './schemas/current-schemas.ts'
import { writeFrozenSchemas } from './schemas/frozen-schemas.ts'

/* `npm run freeze`: records this checkout's schemas, and samples of what its programs store. */

const checkout = join(import.meta.dirname, '../..')
const folder = join(import.meta.dirname, 'samples', version)

function findObstacle(): string | undefined {
  if (process.geteuid?.() !== 0) return 'Run this as root: the samples are recorded in namespaces.'
  if (!RELEASES.some((release) => release.version === version) || !existsSync(folder)) return undefined
  return `${version} is frozen already, and a release never changes. Raise the version in package.json.`
}

const obstacle = findObstacle()
if (obstacle === undefined) {
  await recordMachine(checkout, version)
  await recordJobs(checkout, version)
  await recordCoordinator(checkout, join(folder, 'coordinator'))
  writeFrozenSchemas(version, await collectSchemas())
  process.stdout.write(`Wrote ${folder}. Add ${version} and its commit to tests/releases/releases.ts.\n`)
} else {
  process.stderr.write(`${obstacle}\n`)
  process.exitCode = 1
}
