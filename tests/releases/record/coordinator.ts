import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { startPostgres } from '../../postgres/postgres-server.ts'
import { findPostgresPrograms } from '../../postgres/program-folders.ts'
import { outputOf, startProgram } from '../../program.ts'
import { hashMigrations } from '../coordinator-sample.ts'

/** The scenario gets its own host name, network and /var/lib, so that the samples say nothing about this computer. */
const ISOLATE = ['--uts', '--net', '--pid', '--fork', '--kill-child', '--mount-proc']
const PREPARE = 'hostname laptop && ip link set lo up && mount -t tmpfs none /var/lib && exec "$@"'

/**
 * Records what a release's coordinator stores, on SQLite and on PostgreSQL, and what its gateway stores. Needs
 * PostgreSQL and the right to create namespaces.
 *
 * @param checkout - the release's sources, with their packages installed
 * @param folder - receives the folders `sqlite` and `postgres`, and the hashes of the release's migrations
 */
export async function recordCoordinator(checkout: string, folder: string): Promise<void> {
  const programs = findPostgresPrograms()
  if (programs === undefined) throw new Error('PostgreSQL is not installed')
  await recordScenario(checkout, join(folder, 'sqlite'), {})
  await writeFile(join(folder, 'migrations.json'), `${JSON.stringify(await hashMigrations(checkout), null, 2)}\n`)
  const server = await startPostgres(programs)
  try {
    const url = `postgres://postgres@/postgres?host=${encodeURIComponent(server.socketFolder)}`
    await recordScenario(checkout, join(folder, 'postgres'), { DATABASE_URL: url, PG_DUMP: join(programs, 'pg_dump') })
  } finally {
    await server.stop()
  }
}

async function recordScenario(checkout: string, folder: string, env: Readonly<Record<string, string>>): Promise<void> {
  await rm(folder, { recursive: true, force: true })
  await mkdir(folder, { recursive: true })
  const home = await mkdtemp(join(tmpdir(), 'muster-record-'))
  const asRoot = process.getuid?.() === 0 ? [] : ['--map-root-user']
  const scenario = [join(import.meta.dirname, 'coordinator-scenario.ts'), resolve(checkout), resolve(folder)]
  const args = [...asRoot, ...ISOLATE, 'sh', '-c', PREPARE, 'sh', process.execPath, ...scenario]
  try {
    await outputOf(startProgram('unshare', args, { cwd: home, env: { ...env, HOME: home } }))
  } finally {
    await rm(home, { recursive: true, force: true })
  }
}
