import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { BACKUP_PROGRAM } from '@muster/contexts/resources/cluster-setup.ts'
import { parseJson } from '@muster/protocol/encoding/json.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { isWaitNotice, WAKE_TIMEOUT_SECONDS } from '@muster/protocol/wire/clusters/bastion.ts'
import { runProgram } from '@muster/runtime/process/run-program.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { Type } from 'typebox'
import { Value } from 'typebox/value'
import type { CliDeps } from '../deps.ts'
import { formatHosts, formatKnownHosts, type SshTarget } from './format-config.ts'

/** A volume that has backups, and how to reach its machine. */
export interface BackedUpVolume {
  readonly target: SshTarget
  /** A singleton. */
  readonly service: string
  /** Its name in the definition. */
  readonly name: string
}

/** One backup of a volume. */
export interface Snapshot {
  readonly id: string
  /** ISO 8601, in UTC. */
  readonly time: string
}

/** What running ssh takes. */
export type SshDeps = Pick<CliDeps, 'clock' | 'signal'> & {
  readonly environment: Pick<CliDeps['environment'], 'childEnv'>
  readonly terminal: Pick<CliDeps['terminal'], 'note'>
}

/** The output of `restic snapshots --json`. */
const Snapshots = Type.Array(Type.Object({ id: Type.String({ pattern: '^[0-9a-f]{64}$' }), time: Type.String() }))

const LIST_TIMEOUT_MS = 300_000 + WAKE_TIMEOUT_SECONDS * 1000
const RESTORE_TIMEOUT_MS = 7 * 86_400_000
const MAX_OUTPUT_BYTES = 64 * 2 ** 20
/** The exit code of ssh's own errors. */
const SSH_FAILED = 255

/** Lists a volume's backups, oldest first. @throws {CliError} restore-failed */
export async function listSnapshots(deps: SshDeps, volume: BackedUpVolume): Promise<readonly Snapshot[]> {
  const onLine = (line: string) => {
    if (isWaitNotice(line)) deps.terminal.note(printable(line))
  }
  const lines = await runOnMachine(deps, volume, { action: 'list', onLine, timeoutMs: LIST_TIMEOUT_MS })
  const listed = lines.map(parseJson).find((one) => Value.Check(Snapshots, one))
  if (!Value.Check(Snapshots, listed) || listed.some(({ time }) => Number.isNaN(Date.parse(time))))
    throw new CliError('restore-failed', 'The machine did not send a list of backups')
  return listed
    .map(({ id, time }) => ({ id, time: new Date(time).toISOString() }))
    .toSorted((left, right) => left.time.localeCompare(right.time))
}

/** Restores a backup. @returns the folder that has the replaced files. @throws {CliError} restore-failed */
export async function restoreSnapshot(deps: SshDeps, volume: BackedUpVolume, { id }: Snapshot): Promise<string> {
  const onLine = (line: string) => {
    if (!line.startsWith('/')) deps.terminal.note(printable(line))
  }
  const lines = await runOnMachine(deps, volume, { action: `restore ${id}`, timeoutMs: RESTORE_TIMEOUT_MS, onLine })
  return printable(lines.findLast((line) => line.startsWith('/')) ?? '')
}

/** The machine has the secrets, so none are sent. @returns the lines of its output */
async function runOnMachine(
  { environment, clock, signal }: SshDeps,
  { target, service, name }: BackedUpVolume,
  { action, ...options }: { readonly action: string; readonly timeoutMs: number; onLine?(line: string): void },
): Promise<readonly string[]> {
  const folder = await mkdtemp(join(tmpdir(), 'muster-ssh-'))
  try {
    const paths = { config: join(folder, 'config'), knownHosts: join(folder, 'known_hosts') }
    const own = 'BatchMode yes\nRemoteCommand none\nRequestTTY no\nForwardAgent no\nForwardX11 no\nControlPath none\n'
    // The user's configuration may name a jump host.
    await writeFile(paths.config, `${own}${formatHosts(target, paths)}Include ~/.ssh/config\n`)
    await writeFile(paths.knownHosts, formatKnownHosts(target))
    const host = service === target.head.service ? target.host : `${service}-0.${target.host}`
    const command = `${BACKUP_PROGRAM} ${name} ${action}`
    const { exitCode, startError, isTimedOut, output } = await runProgram({
      ...{ argv: ['ssh', '-F', paths.config, host, `sudo -n ${command}`], env: environment.childEnv },
      ...{ clock, signal, outputLimit: MAX_OUTPUT_BYTES, ...options },
    })
    signal.throwIfAborted()
    const lines = new TextDecoder().decode(output).trim().split(/\r?\n/)
    if (exitCode === 0) return lines
    const ending = isTimedOut ? 'it took too long' : lines.slice(-3).join(' ')
    const reason = startError === undefined ? printable(ending.slice(-500)) : `ssh cannot be started (${startError})`
    throw new CliError('restore-failed', `muster-backup failed on ${service}-0: ${reason}`, {
      hint:
        exitCode === SSH_FAILED || startError !== undefined
          ? `A key with a passphrase must be in ssh-agent. Or log in to that machine, and run: sudo ${command}`
          : 'This needs a user who is an admin, and the repository and secrets that the backups were made with.',
    })
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}
