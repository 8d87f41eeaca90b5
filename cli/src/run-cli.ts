import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { type Command, CommanderError } from 'commander'
import { exitCodeOf } from './cli-error.ts'
import type { CommandHost, GlobalOptions } from './command-host.ts'
import { missingArgumentHint } from './missing-argument.ts'
import { createProgram } from './program.ts'
import { reportError } from './report-error.ts'
import { createTerminal, type Terminal, type TerminalStreams } from './terminal.ts'
import type { CliWorld } from './world.ts'

/** Process facts that the entry file passes in. */
export interface CliInputs extends Omit<CliWorld, 'terminal' | 'server'> {
  /** Words after the program's name. */
  readonly args: readonly string[]
  readonly streams: TerminalStreams
}

/** Runs one command line to its end; never rejects. */
export async function runCli(inputs: CliInputs): Promise<ExitCode> {
  let exitCode: ExitCode = EXIT.done
  const host: CommandHost = {
    async run(command, work) {
      const options = command.optsWithGlobals<GlobalOptions>()
      const terminal = createTerminal(inputs.streams, {
        isJson: options.json === true,
        isQuiet: options.quiet === true,
      })
      try {
        exitCode = await work({ ...inputs, terminal, server: options.server })
      } catch (error) {
        reportError(terminal, error)
        exitCode = exitCodeOf(error)
      }
    },
  }
  // Commander ends before the options are read when the command line is wrong.
  const isJson = inputs.args
    .slice(0, inputs.args.includes('--') ? inputs.args.indexOf('--') : undefined)
    .includes('--json')
  const said: string[] = []
  const program = withoutExit(createProgram(host), inputs.streams, isJson ? (text) => void said.push(text) : undefined)
  try {
    await program.parseAsync(inputs.args, { from: 'user' })
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error
    const hint = error.code === 'commander.missingArgument' ? missingArgumentHint(chosenIn(program)) : undefined
    if (isJson)
      reportUsage(createTerminal(inputs.streams, { isJson, isQuiet: true }), error, said.join('').trim(), hint)
    else if (hint !== undefined) inputs.streams.errors.write(`  next: ${hint}\n`)
    return error.exitCode === 0 ? EXIT.done : EXIT.usage
  }
  return exitCode
}

/** The command that the parsed words name. */
function chosenIn(command: Command): Command {
  const child = command.commands.find((one) => one.name() === command.args[0])
  return child === undefined ? command : chosenIn(child)
}

/** Output of commander when no command runs: help, version, or an error in the command line. */
function reportUsage(terminal: Terminal, error: CommanderError, said: string, hint = 'See --help.'): void {
  if (error.code === 'commander.version') terminal.printJson({ version: said })
  else if (error.exitCode === 0) terminal.printJson({ help: said })
  else {
    const isHelp = error.code === 'commander.help'
    const message = isHelp ? 'A command is missing' : said.replace(/^error: /, '').replaceAll('\n', ' ')
    terminal.say('', { error: { code: 'usage', message, hint } })
  }
}

/** Commander reports usage errors to our streams and throws instead of leaving the process. */
function withoutExit(command: Command, streams: TerminalStreams, listen?: (text: string) => void): Command {
  command.exitOverride().configureOutput({
    writeOut: listen ?? ((text) => streams.output.write(text)),
    writeErr: listen ?? ((text) => streams.errors.write(text)),
  })
  for (const child of command.commands) withoutExit(child, streams, listen)
  return command
}
