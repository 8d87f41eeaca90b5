import { openCoordinatorRoutes } from '@muster/gateway/access/coordinator-routes.ts'
import { noteStoppedProcesses } from '@muster/gateway/local/processes.ts'
import { refreshBackups } from '@muster/gateway/remote/gateway-backups.ts'
import type { Fetch } from '@muster/protocol/api/requester.ts'
import {
  MAX_TIMEOUT_FACTOR,
  parseTimeoutFactor,
  TIMEOUT_FACTOR_VARIABLE,
} from '@muster/protocol/time/timeout-factor.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { type Command, CommanderError } from 'commander'
import { exitCodeOf } from './cli-error.ts'
import type { CommandHost, GlobalOptions } from './command-host.ts'
import type { CliDeps } from './deps.ts'
import { gatewayDeps } from './gateway/gateway-deps.ts'
import { printAlerts, renewSignIn } from './gateway/upkeep.ts'
import { createProgram } from './program.ts'
import { suggestCommands } from './suggest-commands.ts'
import { reportError } from './terminal/report-error.ts'
import {
  columnsOf,
  createTerminal,
  type ScreenOrFile,
  type Terminal,
  type TerminalStreams,
} from './terminal/terminal.ts'
import { wrapHelp, wrapText } from './terminal/wrap.ts'

/** The width of help that goes to a file or a pager. */
const DEFAULT_HELP_COLUMNS = 80

/** Process-level inputs, supplied by the entry point. */
export interface CliInputs extends Omit<CliDeps, 'terminal' | 'server' | 'fetch'> {
  /** Replaces the transport. */
  readonly fetch?: Fetch | undefined
  /** Arguments after the program name. */
  readonly args: readonly string[]
  readonly streams: TerminalStreams
}

/** Runs one command and returns its exit code. Never rejects. */
export async function runCli(inputs: CliInputs): Promise<ExitCode> {
  let exitCode: ExitCode = EXIT.done
  const host: CommandHost = {
    async run(command, work) {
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
      const deps = { ...inputs, clock, fetch, terminal, server: options.server }
      try {
        await renewSignIn(deps, topLevelName(command))
        exitCode = await work(deps)
        // ssh discards the output of its `ssh-config --refresh`.
        const isRead = !options.json && !options.quiet && command.name() !== 'ssh-config'
        if (isOnline && isRead) await printAlerts(deps, topLevelName(command))
      } catch (error) {
        reportError(terminal, error)
        if (exitCodeOf(error) === EXIT.unavailable) await noteStoppedProcesses(gatewayDeps(deps))
        exitCode = exitCodeOf(error)
      }
      // Any command may have signed or seen a change, even one that failed.
      await refreshBackups(gatewayDeps(deps))
    },
  }
  // On a usage error, commander exits before parsing options, so detect --json manually.
  const isJson = inputs.args
    .slice(0, inputs.args.includes('--') ? inputs.args.indexOf('--') : undefined)
    .includes('--json')
  const output: string[] = []
  const program = withoutExit(
    createProgram(host),
    inputs.streams,
    isJson ? (text) => void output.push(text) : undefined,
  )
  try {
    await program.parseAsync(inputs.args, { from: 'user' })
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error
    if (isJson) reportUsage(createTerminal(inputs.streams, { isJson, isQuiet: true }), error, output.join('').trim())
    return error.exitCode === 0 ? EXIT.done : EXIT.usage
  }
  return exitCode
}

function topLevelName(command: Command): string {
  return command.parent?.parent ? topLevelName(command.parent) : command.name()
}

/** Converts commander's own output (help, version or a usage error) to JSON. */
function reportUsage(terminal: Terminal, error: CommanderError, output: string): void {
  if (error.code === 'commander.version') terminal.printJson({ version: output })
  else if (error.exitCode === 0) terminal.printJson({ help: output })
  else {
    const isHelp = error.code === 'commander.help'
    const message = isHelp ? 'Missing command' : output.replace(/^error: /, '').replaceAll('\n', ' ')
    terminal.report('', { error: { code: 'usage', message, hint: 'See --help.' } })
  }
}

/** Makes commander write to our streams and throw instead of exiting the process. */
function withoutExit(command: Command, streams: TerminalStreams, listen?: (text: string) => void): Command {
  const writeHelp = (stream: ScreenOrFile) => (text: string) =>
    stream.write(wrapHelp(text, columnsOf(stream) ?? DEFAULT_HELP_COLUMNS))
  const writeError = listen ?? ((text: string) => streams.errors.write(wrapText(text, columnsOf(streams.errors))))
  command.exitOverride().configureOutput({
    writeOut: listen ?? writeHelp(streams.output),
    writeErr: listen ?? writeHelp(streams.errors),
    outputError: (text) => writeError(withSuggestions(command, text)),
  })
  for (const child of command.commands) withoutExit(child, streams, listen)
  return command
}

/** Replaces commander's guess at an unknown command, which goes by spelling alone, if there is a better one. */
function withSuggestions(command: Command, error: string): string {
  const [message, name] = /^error: unknown command '(.*)'/.exec(error) ?? []
  const suggestions = name === undefined ? [] : suggestCommands(command, name)
  if (suggestions.length === 0) return error
  const choices = new Intl.ListFormat('en', { type: 'disjunction' }).format(suggestions.map((line) => `"${line}"`))
  return `${message}\n(Did you mean ${choices}?)\n`
}

function withTimeoutFactor({ clock, environment }: CliInputs, terminal: Terminal): CliInputs['clock'] {
  const text = environment.variables[TIMEOUT_FACTOR_VARIABLE]
  if (!text) return clock
  const timeoutFactor = parseTimeoutFactor(text)
  if (timeoutFactor !== undefined) return { ...clock, timeoutFactor }
  terminal.warn(`MUSTER_TIMEOUT_FACTOR is ignored, because it is not a whole number from 1 to ${MAX_TIMEOUT_FACTOR}.`)
  return clock
}
