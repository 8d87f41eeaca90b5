import { createWriteStream, existsSync } from 'node:fs'
import { readFile, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { makeMachineTree } from './machine-tree.ts'
import { type RunningProgram, startProgram } from './program.ts'

/** The demo machine: an agent process with its own root directory. */
export interface RunningMachine extends RunningProgram {
  readonly root: string
  /** Resolves with the first PIN on the console. Rejects if the agent exits first. */
  readonly firstPin: Promise<string>
  /** Returns the current PIN, or undefined if there is none yet or the machine is paired. */
  shownPin(): string | undefined
}

const PIN = /\b[BCDFGHJKLMNPQRSTVWXZ]{4}-[BCDFGHJKLMNPQRSTVWXZ]{4}\b/

/**
 * Creates the root directory if needed and runs `bin/muster-agent run` on it. Console lines go to `onConsole`, and the
 * log to a file.
 *
 * @throws the signal's reason if aborted before the root directory is complete
 */
export async function startMachine(options: {
  readonly binFolder: string
  readonly folder: string
  readonly coordinatorUrl: string
  /** The coordinator's URL when the machine was paired. */
  readonly previousUrl: string | undefined
  readonly onConsole: (line: string) => void
  readonly signal: AbortSignal
}): Promise<RunningMachine> {
  const root = join(options.folder, 'root')
  if (existsSync(root)) await moveCoordinator(root, options.previousUrl, options.coordinatorUrl)
  else await makeRoot(root, options.signal)
  const log = createWriteStream(join(options.folder, 'agent.log'), { mode: 0o600, flags: 'a' })
  const pin = Promise.withResolvers<string>()
  pin.promise.catch(() => undefined)
  let shownPin: string | undefined
  const target = ['--coordinator', options.coordinatorUrl, '--root', root]
  const program = startProgram({
    name: 'machine',
    program: join(options.binFolder, 'muster-agent'),
    args: ['run', ...target, '--console', 'stdout', '--console-mode', 'serial', '--log-format', 'human'],
    onOutput(line) {
      options.onConsole(line)
      const found = PIN.exec(line)
      if (found !== null) pin.resolve(found[0])
      if (found !== null) shownPin = found[0]
      else if (line.includes('is becoming the owner')) shownPin = undefined
    },
    onError: (line) => log.write(`${line}\n`),
  })
  program.ended.then(
    (code) => pin.reject(new Error(`the agent exited with code ${code} before showing a PIN`)),
    (cause: unknown) => pin.reject(cause),
  )
  void program.ended.finally(() => log.end()).catch(() => undefined)
  return { ...program, root, firstPin: pin.promise, shownPin: () => shownPin }
}

/** Builds under a temporary name, so that an interrupted run leaves no partial machine. */
async function makeRoot(root: string, signal: AbortSignal): Promise<void> {
  const draft = `${root}.new`
  await rm(draft, { recursive: true, force: true })
  await makeMachineTree(draft, signal)
  await rename(draft, root)
}

/** Rewrites the paired URL. An agent never sends its token to a new URL, but here the coordinator is the same. */
async function moveCoordinator(root: string, from: string | undefined, to: string): Promise<void> {
  const path = join(root, 'var/lib/muster/machine.json')
  const record = await readFile(path, 'utf8').catch(() => undefined)
  if (record === undefined || from === undefined || from === to) return
  await replaceFile(path, record.replace(JSON.stringify(from), JSON.stringify(to)))
}
