import { spawn } from 'node:child_process'
import type { Readable } from 'node:stream'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { installHint } from '@muster/runtime/workstation/platform.ts'
import type { ComputerDeps } from '../deps.ts'

/** ssh's exit code for an error of its own. */
export const SSH_FAILED = 255
/** Enough for the names of the largest upload. */
const MAX_LINE_CHARS = 64 * 2 ** 20
const MAX_ERROR_CHARS = 20_000
const SHOWN_ERROR_CHARS = 600

/** What rsync and ssh print after the real error. */
const CONSEQUENCE = /^rsync error:|connection unexpectedly closed|Broken pipe|^Traceback|^\s/

/** Returns the lines of a program's standard error that name the cause, as one printable line. */
export function summarizeErrors(errors: string): string {
  const lines = errors.trim().split(/\r?\n/)
  const causes = lines.filter((line) => line !== '' && !CONSEQUENCE.test(line))
  // A site's banner comes before ssh's error, while rsync's first error explains its others.
  const first = causes.find((line) => line.startsWith('rsync:'))
  return printable((first ?? (causes.length > 0 ? causes : lines).slice(-3).join(' ')).slice(0, SHOWN_ERROR_CHARS))
}

/** Whether an error message says that a disk or a quota is full. */
export const isDiskFull = (reason: string) => /No space left|quota exceeded/i.test(reason)

/** Returns the batch system and its systemd unit, if an error message says that it does not respond. */
export function findStoppedBatchSystem(reason: string): Readonly<Record<'name' | 'unit', string>> | undefined {
  if (reason.includes('Unable to contact slurm controller')) return { name: 'Slurm', unit: 'slurmctld' }
  const isCondorDown = /find address (of|for) (local )?schedd|Failed to fetch ads|condor_schedd/i.test(reason)
  return isCondorDown ? { name: 'HTCondor', unit: 'condor' } : undefined
}

/** How ssh, rsync or a shell is run. */
export interface ProgramRequest {
  readonly signal?: AbortSignal
  readonly folder?: string
  readonly input?: string | Readable
  readonly onLine?: (line: string) => void
  readonly onErrors?: (text: string) => void
}

/** Unlike `runProgram`, this leaves the program on the terminal, where ssh prompts for a passphrase. */
export async function start(
  { environment }: ComputerDeps,
  program: 'ssh' | 'rsync' | 'sh',
  args: readonly string[],
  { signal, folder, input = '', onLine, onErrors }: ProgramRequest,
): Promise<{ readonly code: number; readonly errors: string }> {
  signal?.throwIfAborted()
  const child = spawn(program, args, { env: environment.childEnv, cwd: folder, signal })
  let [rest, errors] = ['', '']
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    // rsync redraws its progress.
    const lines = text.split(/[\r\n]/)
    lines[0] = rest.length > MAX_LINE_CHARS ? rest : rest + lines[0]
    rest = lines.pop() ?? ''
    if (signal?.aborted !== true) for (const line of lines) onLine?.(line)
  })
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    onErrors?.(text)
    errors = (errors + text).slice(-MAX_ERROR_CHARS)
  })
  child.stdin.on('error', () => undefined)
  if (typeof input === 'string') child.stdin.end(input)
  else input.pipe(child.stdin)
  try {
    const code = await new Promise<number | null>((resolve, reject) => child.on('error', reject).on('close', resolve))
    return { code: code ?? SSH_FAILED, errors }
  } catch (cause) {
    // The process that shares the connection has these pipes too, and would keep the CLI from exiting.
    for (const pipe of [child.stdin, child.stdout, child.stderr]) pipe.destroy()
    signal?.throwIfAborted()
    if (systemCode(cause) !== 'ENOENT' || program === 'sh') throw cause
    throw new CliError('not-found', `${program} is not installed`, { cause, hint: installHint(environment, program) })
  }
}
