import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { mkdir, mkdtemp, readdir, rm } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { DemoError } from './demo-error.ts'
import { STATE_FILE } from './state-file.ts'

/** The folder that holds the demo's state. */
export interface DemoFolder {
  readonly path: string
  /** Releases the lock, or deletes the folder if it is temporary. */
  dispose(): Promise<void>
}

/**
 * Opens the demo's private state folder.
 *
 * @param preferred - a persistent folder, relative to `base`, that is new, empty or from a previous run
 * @throws {DemoError} usage - the folder has other content, or another `npm start` is using it
 */
export async function openDemoFolder(preferred: string | undefined, base: string): Promise<DemoFolder> {
  if (preferred === undefined) {
    const path = await mkdtemp(join(tmpdir(), 'muster-demo-'))
    return { path, dispose: () => rm(path, { recursive: true, force: true }) }
  }
  const path = resolve(base, preferred)
  await mkdir(path, { recursive: true, mode: 0o700 })
  const files = await readdir(path)
  if (files.length > 0 && !files.includes(STATE_FILE)) {
    throw new DemoError('usage', `${path} is not empty and was not created by npm start`, {
      hint: 'Choose a new folder, or omit --data.',
    })
  }
  return { path, dispose: await lock(path) }
}

/** Locks with an abstract socket, which the kernel releases however the process exits. Only Linux has those. */
async function lock(path: string): Promise<() => Promise<void>> {
  if (process.platform !== 'linux') return async () => undefined
  const server = createServer()
  server.listen(`\0muster-demo-${createHash('sha256').update(path).digest('hex')}`)
  try {
    await once(server, 'listening')
  } catch (cause) {
    const hint = 'Stop it first, or choose another folder.'
    throw new DemoError('usage', `Another npm start is using ${path}`, { cause, hint })
  }
  server.unref()
  return async () => void server.close()
}
