import { createWriteStream, existsSync } from 'node:fs'
import { readFile, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { makeMachineTree } from './machine-tree.ts'
import { type RunningProgram, startProgram } from './program.ts'

/** A machine of the world: an agent process with a root directory of its own. */
export interface RunningMachine extends RunningProgram {
  readonly root: string
  /** The PIN that the console shows, as soon as it shows one; rejects when the agent ends before. */
  readonly firstPin: Promise<string>
  /** The PIN that it shows now; undefined when it has an owner, or no PIN yet. */
  shownPin(): string | undefined
}

const PIN = /\b[BCDFGHJKLMNPQRSTVWXZ]{4}-[BCDFGHJKLMNPQRSTVWXZ]{4}\b/

/**
 * Makes the root directory, unless an earlier `npm start` has, and starts `bin/muster-agent run` on it, passing on each line
 * of its console; its log is a file.
 *
 * @throws the signal's reason when aborted before the machine is made
 */
export async function startMachine(options: {
  readonly binFolder: string
  readonly folder: string
  readonly coordinatorUrl: string
  /** Where the coordinator was when the machine was paired. */
  readonly earlierUrl: string | undefined
  readonly onConsole: (line: string) => void
  readonly signal: AbortSignal
}): Promise<RunningMachine> {
  const root = join(options.folder, 'root')
  if (existsSync(root)) await moveCoordinator(root, options.earlierUrl, options.coordinatorUrl)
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
      else if (line.includes('becomes the owner')) shownPin = undefined
    },
    onError: (line) => log.write(`${line}\n`),
  })
  program.ended.then(
    (code) => pin.reject(new Error(`the agent ended with exit code ${code} before it showed a PIN`)),
    (cause: unknown) => pin.reject(cause),
  )
  void program.ended.finally(() => log.end()).catch(() => undefined)
  return { ...program, root, firstPin: pin.promise, shownPin: () => shownPin }
}

/** Under another name first: what a stop leaves half made is no machine. */
async function makeRoot(root: string, signal: AbortSignal): Promise<void> {
  const draft = `${root}.new`
  await rm(draft, { recursive: true, force: true })
  await makeMachineTree(draft, signal)
  await rename(draft, root)
}

/** An agent is paired with one address, and would not send its token to another; here it is known who answers there. */
async function moveCoordinator(root: string, from: string | undefined, to: string): Promise<void> {
  const path = join(root, 'var/lib/muster/machine.json')
  const record = await readFile(path, 'utf8').catch(() => undefined)
  if (record === undefined || from === undefined || from === to) return
  await replaceFile(path, record.replace(JSON.stringify(from), JSON.stringify(to)))
}
