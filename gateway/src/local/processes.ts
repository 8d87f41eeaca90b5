import { spawn } from 'node:child_process'
import { open, readFile, stat } from 'node:fs/promises'
import { isDeepStrictEqual } from 'node:util'
import type { GatewayProgram } from '@muster/clouds/cloud/gateway-setup.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { namesIn } from '@muster/runtime/files/read-file.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { identifyProcess } from '@muster/runtime/process/process-identity.ts'
import { runProgram } from '@muster/runtime/process/run-program.ts'
import type { Static, TSchema } from 'typebox'
import type { Computer, GatewayDeps } from '../deps.ts'
import { GatewayError } from '../gateway-error.ts'
import { filesOf, readLocalGateway } from './layout.ts'

/** What running a gateway's program on this computer needs. */
export type ProgramDeps = Computer & Pick<GatewayDeps, 'findProgram'>

const COMMAND_TIMEOUT_MS = 120_000
/** Time between SIGTERM and SIGKILL. */
const STOP_TIMEOUT_MS = 20_000
const POLL_MS = 100
/** The user's variables that affect QEMU, downloads and the way to a coordinator. */
const INHERITED = /^(MUSTER_EMULATE|MUSTER_IMAGE_MIRROR|NODE_EXTRA_CA_CERTS|(https?|all|no)_proxy)$/i

/** Finds a program's executable for this computer. @throws {OperationError} not-found */
export async function findExecutable(deps: ProgramDeps, program: GatewayProgram): Promise<string> {
  return await deps.findProgram(program, process.arch === 'arm64' ? 'arm64' : 'x64')
}

/**
 * Finds a background process by its owner and its configuration file. A file with its ID would be missing after a
 * crash, and wrong after a reboot.
 */
export async function findProcess(deps: Computer, program: GatewayProgram): Promise<number | undefined> {
  for (const pid of (await namesIn('/proc')).filter((name) => /^\d+$/.test(name))) {
    const args = (await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '')).split('\0').slice(1, -1)
    if (!isDeepStrictEqual(args, argumentsOf(deps, program))) continue
    if ((await stat(`/proc/${pid}`).catch(() => undefined))?.uid === process.getuid?.()) return Number(pid)
  }
  return undefined
}

/** Whether a background process is running, and its executable has not been upgraded since. */
export async function isCurrent(deps: Computer, program: GatewayProgram, executable: string): Promise<boolean> {
  const pid = await findProcess(deps, program)
  const running = pid === undefined ? undefined : await stat(`/proc/${pid}/exe`).catch(() => undefined)
  const installed = await stat(executable)
  return running?.dev === installed.dev && running.ino === installed.ino
}

/** Starts a background process, which outlives this command and its terminal. */
export async function startProcess(deps: Computer, program: GatewayProgram, executable: string): Promise<void> {
  await using log = await open(filesOf(deps, program).log, 'w', 0o600)
  const child = spawn(executable, argumentsOf(deps, program), {
    cwd: '/',
    env: environmentOf(deps),
    detached: true,
    stdio: ['ignore', log.fd, log.fd],
  })
  // The caller waits for the process to respond, and notices if it is gone.
  child.on('error', () => undefined).unref()
}

/** Stops a background process, and waits until it is gone. Machines keep running. */
export async function stopProcess(deps: Computer, program: GatewayProgram): Promise<void> {
  const { clock, signal } = deps
  const pid = await findProcess(deps, program)
  if (pid === undefined) return
  const deadline = clock.monotonic() + STOP_TIMEOUT_MS
  try {
    process.kill(pid, 'SIGTERM')
    while ((await identifyProcess(pid)) !== undefined) {
      if (clock.monotonic() > deadline) process.kill(pid, 'SIGKILL')
      await clock.sleep(POLL_MS, signal)
    }
  } catch (error) {
    if (systemCode(error) !== 'ESRCH') throw error
  }
}

/** Explains why nothing responds after a reboot. */
export async function noteStoppedProcesses(deps: GatewayDeps): Promise<void> {
  const record = await readLocalGateway(deps).catch(() => undefined)
  if (record !== undefined && (await findProcess(deps, 'muster-cloud-agent')) === undefined)
    deps.emit({ type: 'note', message: 'The cluster on this computer is not running. To start it, run "muster up".' })
}

/** The error for a background process that does not work, with the end of its log. @param what - such as `has exited` */
export async function processError(deps: Computer, program: GatewayProgram, what: string): Promise<GatewayError> {
  const { log } = filesOf(deps, program)
  const reason = lastLines(await readFile(log, 'utf8').catch(() => ''))
  return new GatewayError('gateway-failed', `${program} ${what}: ${reason}`, {
    hint: `See ${log}, and run "muster up" again.`,
  })
}

/** Runs a command of a program with its local configuration. @returns its output @throws {GatewayError} gateway-failed */
export async function runLocally(
  deps: ProgramDeps,
  program: GatewayProgram,
  args: readonly string[],
  input = '',
): Promise<string> {
  const { clock, signal } = deps
  const argv = [await findExecutable(deps, program), ...args, '--config', filesOf(deps, program).config] as const
  const result = await runProgram({
    argv,
    env: environmentOf(deps),
    input,
    clock,
    signal,
    timeoutMs: COMMAND_TIMEOUT_MS,
  })
  signal.throwIfAborted()
  const output = new TextDecoder().decode(result.output)
  if (result.exitCode === 0) return output
  // A command that timed out may have printed a token.
  const reason = result.isTimedOut ? 'it timed out' : (result.startError ?? lastLines(output))
  throw new GatewayError('gateway-failed', `"${program} ${args[0]}" failed: ${reason}`, {
    hint: 'Run the same command again.',
  })
}

/** Finds the line of JSON in a command's output. @throws {GatewayError} gateway-failed */
export function decodeOutput<S extends TSchema>(schema: S, output: string): Static<S> {
  const value = decodeJson(schema, output.split('\n').findLast((line) => line.startsWith('{')) ?? '')
  if (value !== undefined) return value
  throw new GatewayError('gateway-failed', "Muster's programs on this computer have different versions", {
    hint: 'Install Muster again.',
  })
}

function argumentsOf(deps: Computer, program: GatewayProgram): readonly string[] {
  return [program === 'muster-coordinator' ? 'serve' : 'run', '--config', filesOf(deps, program).config]
}

function environmentOf({ environment: { childEnv, variables } }: Computer): Readonly<Record<string, string>> {
  const inherited = Object.entries(variables).flatMap(([name, value]) =>
    INHERITED.test(name) && value ? [[name, value]] : [],
  )
  return { ...childEnv, ...Object.fromEntries(inherited) }
}

function lastLines(text: string): string {
  return text.trim().split('\n').slice(-3).join(' | ').slice(-1000) || 'no output'
}
