import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { onTestFinished } from 'vitest'

const LAUNCHER = fileURLToPath(new URL('../../bin/muster-coordinator', import.meta.url))

/**
 * Excludes the developer's environment (such as DATABASE_URL), except the variables that speed up the launcher: other
 * tests start the same program.
 */
const ENVIRONMENT = {
  PATH: '/usr/local/bin:/usr/bin:/bin',
  NODE_COMPILE_CACHE: fileURLToPath(new URL('../../.cache/node', import.meta.url)),
  MUSTER_PROGRAMS: process.env['MUSTER_PROGRAMS'] ?? '',
}
/**
 * Arguments for `setpriv`, which execs the program so that it dies with this process, even if this process is killed.
 */
const ENDS_WITH_TEST = ['--pdeathsig', 'KILL', '--'] as const

/** Creates a temporary folder that is removed when the test ends. */
export async function testFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'muster-coordinator-child-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  return folder
}

/** How a command ended. */
export interface CommandResult {
  readonly exitCode: number | null
  readonly output: string
  readonly errors: string
}

/** Runs one coordinator command to completion. */
export async function runCommand(args: readonly string[], input = ''): Promise<CommandResult> {
  const child = spawn('setpriv', [...ENDS_WITH_TEST, LAUNCHER, ...args], {
    stdio: ['pipe', 'pipe', 'pipe'],
    env: ENVIRONMENT,
  })
  child.stdin.end(input)
  const [output, errors, [exitCode]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')])
  return { exitCode, output, errors }
}

/** A coordinator running in a child process. */
export interface ServingChild {
  readonly origin: string
  /** What it printed when it began to listen. */
  readonly output: string
  readonly child: ChildProcess
  /** What it has logged so far. */
  log(): string
  /** Sends a signal and waits for the process to exit. @returns the exit code, or null if the signal killed it */
  end(signal: NodeJS.Signals): Promise<number | null>
}

/** Starts `serve` on a free port and waits until it listens. @param before - command prefix that runs the launcher */
export async function startServing(
  folder: string,
  before: readonly string[] = [],
  options: readonly string[] = [],
): Promise<ServingChild> {
  const mesh = ['--mesh-listen', '/ip4/127.0.0.1/tcp/0']
  const args = ['serve', '--registration', 'open', '--listen', '127.0.0.1:0', '--data', folder, ...mesh, ...options]
  const command = [...ENDS_WITH_TEST, ...before, LAUNCHER, ...args]
  const child = spawn('setpriv', command, { stdio: ['ignore', 'pipe', 'pipe'], env: ENVIRONMENT })
  onTestFinished(() => void child.kill('SIGKILL'))
  let log = ''
  child.stderr.setEncoding('utf8').on('data', (chunk: string) => {
    log += chunk
  })
  const closed = once(child, 'close')
  const { origin, output } = await untilListening(child)
  return {
    origin,
    output,
    child,
    log: () => log,
    async end(signal) {
      child.kill(signal)
      const [exitCode] = await closed
      return exitCode
    },
  }
}

async function untilListening(child: ChildProcess): Promise<Pick<ServingChild, 'origin' | 'output'>> {
  let output = ''
  for await (const chunk of child.stdout?.setEncoding('utf8') ?? []) {
    output += chunk
    const origin = /^listening on (\S+)$/m.exec(output)?.[1]
    if (origin !== undefined) return { origin, output }
  }
  throw new Error('the coordinator ended before it listened')
}
