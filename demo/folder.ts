import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { mkdir, mkdtemp, readdir, rm } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { RECORD_FILE } from './record.ts'
import { WorldError } from './world-error.ts'

/** Where a world lives. */
export interface WorldFolder {
  readonly path: string
  /** Lets others use it; removes it, if it is temporary. */
  dispose(): Promise<void>
}

/**
 * Opens the folder of a world, private to its user.
 *
 * @param wanted - a folder to keep, relative to `base`: new, empty, or that of an earlier world, which goes on
 * @throws {WorldError} usage - it holds something else, or another `npm start` uses it
 */
export async function openWorldFolder(wanted: string | undefined, base: string): Promise<WorldFolder> {
  if (wanted === undefined) {
    const path = await mkdtemp(join(tmpdir(), 'muster-world-'))
    return { path, dispose: () => rm(path, { recursive: true, force: true }) }
  }
  const path = resolve(base, wanted)
  await mkdir(path, { recursive: true, mode: 0o700 })
  const files = await readdir(path)
  if (files.length > 0 && !files.includes(RECORD_FILE)) {
    throw new WorldError('usage', `${path} is not empty, and npm start has not made it`, {
      hint: 'Name a new folder, or leave out --data.',
    })
  }
  return { path, dispose: await lock(path) }
}

/** An abstract socket is free again as soon as its process has ended, however that was. */
async function lock(path: string): Promise<() => Promise<void>> {
  const server = createServer()
  server.listen(`\0muster-world-${createHash('sha256').update(path).digest('hex')}`)
  try {
    await once(server, 'listening')
  } catch (cause) {
    const hint = 'Stop it first, or name another folder.'
    throw new WorldError('usage', `Another npm start uses ${path}`, { cause, hint })
  }
  server.unref()
  return async () => void server.close()
}
