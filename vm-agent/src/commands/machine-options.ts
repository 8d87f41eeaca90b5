import { realpath, stat } from 'node:fs/promises'
import { resolve } from 'node:path'
import { type CommandIo, warn } from '@muster/runtime/commands/command-io.ts'
import type { Log, LogFields } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { type Command, InvalidArgumentError } from 'commander'
import { loadAgentSettings } from '../agent/agent-settings.ts'
import type { ApplyDeps } from '../apply/apply-report.ts'
import { proxyVariablesOf } from '../apply/packages/proxy.ts'
import { defaultStateDirectory } from '../apply/state/state-directory.ts'
import { placeholdersWithoutMesh } from '../cluster/join-file.ts'
import { readFacts } from '../machine/read-facts.ts'
import { CommandError } from './command-error.ts'

/** Options of commands that work on a machine. */
export interface MachineOptions {
  readonly root: string
  readonly state?: string
  readonly config?: string
}

/** Adds `--root`, `--state` and `--config`. */
export function withMachineOptions(command: Command): Command {
  return command
    .option('--root <dir>', 'operate on the tree at DIR instead of the running system', '/')
    .option('--state <dir>', 'directory for the journal, lock and history (default: DIR/var/lib/muster)')
    .option('--config <file>', 'agent configuration file (default: /etc/muster/agent.conf, if it exists)')
}

/** Parses an option value as a whole number of seconds. */
export function decodeSeconds(value: string): number {
  const seconds = Number(value)
  if (Number.isInteger(seconds) && seconds >= 0 && seconds <= 86_400) return seconds
  throw new InvalidArgumentError('expected an integer from 0 to 86400.')
}

/** Dependencies of an apply with these options. @throws {CommandError} bad-root; {ConfigError} as `loadAgentSettings` */
export async function applyDepsFor(io: CommandIo, options: MachineOptions): Promise<ApplyDeps> {
  const root = await existingDirectory(options.root)
  const stateDirectory = await stateDirectoryOf(root, options)
  return {
    root,
    stateDirectory,
    clock: systemClock,
    random: systemRandom,
    log: createCommandLog(io),
    readFacts,
    proxy: proxyVariablesOf(io.environment ?? {}),
    // Only a running agent knows the cluster values. It applies any waiting context when it starts.
    readPlaceholders: () => placeholdersWithoutMesh(root),
  }
}

/** Returns the agent's state directory, which its configuration file may override. */
async function stateDirectoryOf(root: string, { state, config }: MachineOptions): Promise<string> {
  if (state !== undefined) return resolve(state)
  // The default configuration file applies only to the running system. A tree has its own state.
  if (config === undefined && root !== '/') return defaultStateDirectory(root)
  const flags = config === undefined ? { root } : { root, config }
  return (await loadAgentSettings(flags, { needsCoordinator: false })).stateDir
}

async function existingDirectory(path: string): Promise<string> {
  try {
    const root = await realpath(resolve(path))
    if ((await stat(root)).isDirectory()) return root
  } catch (cause) {
    throw noSuchTree(path, cause)
  }
  throw noSuchTree(path, undefined)
}

function noSuchTree(path: string, cause: unknown): CommandError {
  return new CommandError('bad-root', `${path} is not a readable directory`, {
    cause,
    hint: 'Set --root to the root directory of a system, such as one created by mmdebstrap.',
  })
}

/** Creates the log for an interactive command: warnings and errors go to standard error, and the rest is dropped. */
function createCommandLog(io: CommandIo): Log {
  const log: Log = {
    debug: () => undefined,
    info: () => undefined,
    warn: (fields, message) => warn(io, `warning${codeOf(fields)}: ${message}`),
    error: (fields, message) => warn(io, `error${codeOf(fields)}: ${message}`),
    child: () => log,
  }
  return log
}

/** Only the code is shown; the other fields are meant for machines. */
function codeOf({ code }: LogFields): string {
  return typeof code === 'string' ? `[${code}]` : ''
}
