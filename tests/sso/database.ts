import { execFileSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import { inject } from 'vitest'
import { findPostgresPrograms } from '../postgres/program-folders.ts'

/** Creates a database on this run's server, which is removed at the end. Undefined if the run uses embedded stores. */
export function createDatabase(): string | undefined {
  const [socket, programs] = [inject('postgresSocket'), findPostgresPrograms()]
  if (inject('store') !== 'postgres' || socket === undefined || programs === undefined) return undefined
  const name = `sso_${randomUUID().replaceAll('-', '')}`
  execFileSync(join(programs, 'createdb'), ['--host', socket, '--username', 'postgres', name])
  return `postgres://postgres@/${name}?host=${encodeURIComponent(socket)}`
}
