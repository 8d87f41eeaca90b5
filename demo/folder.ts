import { spawn, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { mkdir, mkdtemp, readdir, realpath, rm } from 'node:fs/promises'
import { createServer } from 'node:net'
import { join, resolve } from 'node:path'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { DemoError } from './demo-error.ts'
import { writeScript } from './program.ts'
import { STATE_FILE } from './state-file.ts'

/** A folder of the demo. Disposing of it removes a temporary folder, and unlocks that of `--data`. */
export interface DemoFolder extends AsyncDisposable {
  readonly path: string
}

/** Socket paths must be short, and neither slurm.conf nor conda tolerates spaces. */
const PLAIN_PATH = /^[\w./-]{1,50}$/

/** The file in the temporary folder on which every cluster machine holds a shared lock until its last process ends. */
export const MACHINES_LOCK = 'machines.lock'

/** Waits for the end of its input, and then removes the folder `$0`. A program that is being killed may still write. */
const REMOVE_AT_EXIT = `read -r _
flock --timeout 30 "$0/${MACHINES_LOCK}" true
for attempt in 1 2 3 4 5; do rm -rf "$0" && break; chmod -R u+rwx "$0"; sleep 1; done`

/**
 * Creates a private folder, which is removed however the demo exits. /var/tmp is preferred, because /tmp may be in
 * memory, and the software of jobs is large.
 *
 * @throws {DemoError} usage - no temporary folder is suitable
 */
export async function createTemporaryFolder({ TMPDIR, XDG_RUNTIME_DIR }: NodeJS.ProcessEnv): Promise<DemoFolder> {
  for (const candidate of [TMPDIR, '/var/tmp', '/tmp', XDG_RUNTIME_DIR, '/dev/shm']) {
    const parent = candidate ? await realpath(candidate).catch(() => '') : ''
    const path = PLAIN_PATH.test(parent) && (await mkdtemp(join(parent, 'muster-demo-')).catch(() => undefined))
    if (!path) continue
    const folder = removeAtExit(path)
    if (await canRunProgramsIn(path)) return folder
    await folder[Symbol.asyncDispose]()
  }
  throw new DemoError('usage', 'No temporary folder is writable and allows running programs', {
    hint: 'Set TMPDIR to such a folder, with a short path that has no spaces.',
  })
}

function removeAtExit(path: string): DemoFolder {
  const remover = spawn('/bin/sh', ['-c', REMOVE_AT_EXIT, path], {
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  })
  const removed = once(remover, 'exit')
  return {
    path,
    async [Symbol.asyncDispose]() {
      remover.stdin.destroy()
      await removed
    },
  }
}

async function canRunProgramsIn(folder: string): Promise<boolean> {
  const probe = join(folder, 'probe')
  await writeScript(probe, []).catch(() => undefined)
  const { status } = spawnSync(probe)
  await rm(probe, { force: true })
  return status === 0
}

/**
 * Opens and locks the folder of `--data`, which must be new, empty or from a previous run.
 *
 * @throws {DemoError} usage - the folder has other content, or another `npm start` is using it
 */
export async function openDataFolder(name: string): Promise<DemoFolder> {
  const path = resolve(name)
  const hint = 'Choose a new folder, or omit --data.'
  const files = await mkdir(path, { recursive: true, mode: 0o700 })
    .then(() => readdir(path))
    .catch((cause: unknown) => {
      throw new DemoError('usage', `Cannot use ${path}: ${messageOf(cause)}`, { cause, hint })
    })
  // A first start that was killed may have left only the temporary copy of the state file.
  if (files.length > 0 && !files.some((file) => file.includes(STATE_FILE)))
    throw new DemoError('usage', `${path} is not empty and was not created by npm start`, { hint })
  return { path, [Symbol.asyncDispose]: await lock(await realpath(path)) }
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
