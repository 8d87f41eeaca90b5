import { runProgram } from '@muster/runtime/process/run-program.ts'
import { CliError } from '../cli-error.ts'
import type { CliDeps } from '../deps.ts'

/** The Debian package for each required tool. */
const PACKAGES = {
  'qemu-system-x86_64': 'qemu-system-x86',
  'qemu-img': 'qemu-utils',
  'ssh-keygen': 'openssh-client',
} as const

const TIMEOUT_MS = 60_000
const MAX_SHOWN = 500

/**
 * Runs a tool to completion.
 *
 * @returns its output
 * @throws {CliError} vm-failed - the tool is not installed or failed
 */
export async function runVmProgram(
  { clock, signal, environment }: CliDeps,
  program: keyof typeof PACKAGES,
  args: readonly string[],
): Promise<string> {
  const { exitCode, startError, output, isTimedOut } = await runProgram({
    argv: [program, ...args],
    env: environment.childEnv,
    clock,
    signal,
    timeoutMs: TIMEOUT_MS,
  })
  signal.throwIfAborted()
  if (startError !== undefined) {
    throw new CliError('vm-failed', `Cannot start ${program}: ${startError}`, {
      hint: `Install it. On Debian and Ubuntu, run "apt install ${PACKAGES[program]}".`,
    })
  }
  const text = new TextDecoder().decode(output).trim()
  if (exitCode === 0) return text
  const why = isTimedOut ? 'timed out' : text.slice(-MAX_SHOWN) || `exit code ${exitCode}`
  throw new CliError('vm-failed', `${program} failed: ${why}`)
}
