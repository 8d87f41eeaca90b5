import { spawn } from 'node:child_process'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { CliError } from '../../cli-error.ts'
import type { CliDeps } from '../../deps.ts'
import { installHint } from '../../platform/platform.ts'
import type { Connection, Report } from './connection.ts'

/** `bash -s` would read a pipe one byte at a time. */
const READ_SCRIPT = `env LC_ALL=C bash --norc -c 'eval "$(cat)"'`
/** ssh's exit code for an error of its own. */
export const SSH_FAILED = 255
const MAX_LINE_CHARS = 4 * 2 ** 20
const MAX_ERROR_CHARS = 2000
/** Enough for a sweep in which every task has failed. */
const MAX_REPORT_CHARS = 32e6

/**
 * Creates the methods of a connection that run scripts.
 *
 * @param execute - runs a shell command on the head, and throws if it fails
 * @param onOutput - called for each line of output, which proves that the login has worked
 */
export function createScriptRunner(
  execute: (command: string, request: ProgramRequest) => Promise<void>,
  onOutput?: () => void,
): Pick<Connection, 'run' | 'stream'> {
  const stream: Connection['stream'] = (script, signal, onReport) =>
    execute(READ_SCRIPT, {
      signal,
      // The braces make bash read the whole script first, so that a truncated one does nothing.
      input: `{\n${script}\n} </dev/null\n`,
      onLine(line) {
        onOutput?.()
        // Shell startup files may print text too.
        const [prefix, tag, ...fields] = line.split('\t')
        if (prefix?.endsWith('muster') && tag !== undefined) onReport([tag, ...fields])
      },
    })
  return {
    stream,
    async run(script, signal) {
      const reports: Report[] = []
      let size = 0
      await stream(script, signal, (report) => {
        size += `muster ${report}`.length
        if (size < MAX_REPORT_CHARS) reports.push(report)
      })
      return reports
    },
  }
}

/** Returns the end of a program's standard error as one printable line. */
export function summarizeErrors(errors: string): string {
  return printable(errors.trim().split(/\r?\n/).slice(-3).join(' '))
}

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
  readonly input?: string
  readonly isInputOpen?: boolean
  readonly onLine?: (line: string) => void
  readonly onErrors?: (text: string) => void
}

/** Unlike `runProgram`, this leaves the program on the terminal, where ssh prompts for a passphrase. */
export async function start(
  { environment }: CliDeps,
  program: 'ssh' | 'rsync' | 'sh',
  args: readonly string[],
  { signal, folder, input = '', isInputOpen = false, onLine, onErrors }: ProgramRequest,
): Promise<{ readonly code: number; readonly errors: string }> {
  signal?.throwIfAborted()
  const child = spawn(program, args, { env: environment.childEnv, cwd: folder, signal })
  let [rest, errors] = ['', '']
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    // rsync redraws its progress.
    const lines = (rest + text).split(/[\r\n]/)
    rest = (lines.pop() ?? '').slice(0, MAX_LINE_CHARS)
    if (signal?.aborted !== true) for (const line of lines) onLine?.(line)
  })
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    onErrors?.(text)
    errors = (errors + text).slice(-MAX_ERROR_CHARS)
  })
  child.stdin.on('error', () => undefined).write(input)
  if (!isInputOpen) child.stdin.end()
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
