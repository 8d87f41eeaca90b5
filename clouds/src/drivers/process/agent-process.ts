import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { identifyProcess, isRunning, type ProcessIdentity } from '@muster/runtime/process/process-identity.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { CloudError } from '../../cloud/cloud-error.ts'

const KILL_POLL_INTERVAL_MS = 20
const KILL_TIMEOUT_MS = 10_000

/**
 * Shell wrapper that confirms the program exists, waits for a line on stdin, and then execs it. It exits if stdin
 * closes first.
 */
const GATED_START_SCRIPT = 'command -v "$1" && read -r word && exec "$@" </dev/null >>agent.log 2>&1'

/** Options for `startAgent`. */
export interface StartAgentOptions {
  /** The machine's folder. */
  readonly folder: string
  readonly address: string
  /**
   * Persists the process identity. The program starts only afterwards, so a crash of the cloud agent never leaks a
   * process.
   */
  readonly saveProcess: (process: ProcessIdentity) => Promise<void>
}

/** Checks that the VM agent's executable exists. @throws {CloudError} invalid - it does not */
export async function requireProgram(program: string): Promise<void> {
  try {
    await promisify(execFile)('/bin/sh', ['-c', 'command -v "$1"', 'sh', program])
  } catch (cause) {
    throw programNotFoundError(program, cause)
  }
}

function programNotFoundError(program: string, cause?: unknown): CloudError {
  return new CloudError('invalid', `${program}, which simulates the machines, was not found or cannot be started`, {
    ...(cause === undefined ? {} : { cause }),
    hint: 'Set "agent_program" in the [process] section to the path of muster-agent.',
  })
}

/** Starts a machine's VM agent as a detached process. Its output serves as the machine's console. */
export async function startAgent(program: string, { folder, address, saveProcess }: StartAgentOptions): Promise<void> {
  const location = ['--root', join(folder, 'root'), '--address', address, '--dns-listen', `${address}:5300`]
  const args = ['run', ...location, '--user-data', 'on', '--console', 'none', '--log-format', 'human']
  const child = spawn('/bin/sh', ['-c', GATED_START_SCRIPT, 'sh', program, ...args], {
    cwd: folder,
    detached: true,
    stdio: ['pipe', 'pipe', 'ignore'],
  })
  // The child may exit at any time, so ignore write errors.
  child.stdin.on('error', () => undefined)
  try {
    const ended = once(child, 'close').then(() => [])
    const [found] = await Promise.race([once(child.stdout, 'data'), ended])
    const identity = await identifyProcess(child.pid ?? 0)
    if (found === undefined || identity === undefined) throw programNotFoundError(program)
    await saveProcess(identity)
    child.stdin.write('\n')
  } finally {
    child.stdin.end()
    child.stdout.destroy()
    child.unref()
  }
}

/** Kills a process and its process group, like powering off a machine. */
export async function killProcess(identity: ProcessIdentity, clock: Clock): Promise<void> {
  const deadline = clock.monotonic() + KILL_TIMEOUT_MS
  while (await isRunning(identity)) {
    if (clock.monotonic() > deadline) throw new CloudError('unavailable', `Process ${identity.pid} did not exit`)
    try {
      process.kill(-identity.pid, 'SIGKILL')
    } catch {
      // The process has just exited.
    }
    await clock.sleep(KILL_POLL_INTERVAL_MS)
  }
}
