import { openCoordinatorRoutes } from '@muster/gateway/access/coordinator-routes.ts'
import { refreshBackups } from '@muster/gateway/remote/gateway-backups.ts'
import type { Fetch } from '@muster/protocol/api/requester.ts'
import {
  MAX_TIMEOUT_FACTOR,
  parseTimeoutFactor,
  TIMEOUT_FACTOR_VARIABLE,
} from '@muster/protocol/time/timeout-factor.ts'
import type { ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { createTerminal, type Terminal, type TerminalStreams } from '@muster/runtime/workstation/terminal/terminal.ts'
import type { Command } from 'commander'
import type { GlobalOptions } from './command-host.ts'
import type { CliDeps } from './deps.ts'
import { gatewayDeps } from './gateway/gateway-deps.ts'
import { printAlerts, renewSignIn, replaceRejectedToken } from './gateway/upkeep.ts'
import { reportError } from './terminal/report-error.ts'

/** Process-level inputs, supplied by the entry point. */
export interface CliInputs extends Omit<CliDeps, 'terminal' | 'server' | 'fetch'> {
  /** Replaces the transport. */
  readonly fetch?: Fetch | undefined
  /** Arguments after the program name. */
  readonly args: readonly string[]
  readonly streams: TerminalStreams
}

/** Runs a command's action, with the upkeep that surrounds every command. Reports its errors. */
export async function runCommand(
  inputs: CliInputs,
  command: Command,
  work: (deps: CliDeps) => Promise<ExitCode>,
): Promise<ExitCode> {
  const options = command.optsWithGlobals<GlobalOptions>()
  const terminal = createTerminal(inputs.streams, {
    isJson: options.json === true,
    isQuiet: options.quiet === true,
  })
  const clock = withTimeoutFactor(inputs, terminal)
  using routes = openCoordinatorRoutes({ ...inputs, clock })
  let isOnline = false
  const fetch: Fetch = async (...request) => {
    const response = await (inputs.fetch ?? routes.fetch)(...request)
    isOnline = true
    return response
  }
  const deps = {
    ...inputs,
    clock,
    fetch,
    logins: routes.logins,
    replaceRejectedToken,
    terminal,
    server: options.server,
  }
  let exitCode: ExitCode
  try {
    await renewSignIn(deps, topLevelName(command))
    exitCode = await work(deps)
    // ssh discards the output of its `ssh-config --refresh`.
    const isRead = !options.json && !options.quiet && command.name() !== 'ssh-config'
    if (isOnline && isRead) await printAlerts(deps, topLevelName(command))
  } catch (thrown) {
    const error = await (await import('./auth/outdated-coordinator.ts')).explainIfOutdated(deps, thrown)
    reportError(terminal, error)
    exitCode = (await import('./exit-codes.ts')).exitCodeOf(error)
  }
  // Any command may have signed or seen a change, even one that failed.
  await refreshBackups(gatewayDeps(deps))
  return exitCode
}

function topLevelName(command: Command): string {
  return command.parent?.parent ? topLevelName(command.parent) : command.name()
}

function withTimeoutFactor({ clock, environment }: CliInputs, terminal: Terminal): CliInputs['clock'] {
  const text = environment.variables[TIMEOUT_FACTOR_VARIABLE]
  if (!text) return clock
  const timeoutFactor = parseTimeoutFactor(text)
  if (timeoutFactor !== undefined) return { ...clock, timeoutFactor }
  terminal.warn(`MUSTER_TIMEOUT_FACTOR is ignored, because it is not a whole number from 1 to ${MAX_TIMEOUT_FACTOR}.`)
  return clock
}
