import { withUpgradeNotes } from '@muster/runtime/commands/upgrade-notes.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import {
  columnsOf,
  createTerminal,
  type ScreenOrFile,
  type Terminal,
  type TerminalStreams,
} from '@muster/runtime/workstation/terminal/terminal.ts'
import { wrapHelp, wrapText } from '@muster/runtime/workstation/terminal/wrap.ts'
import { type Command, CommanderError } from 'commander'
import type { CommandHost } from './command-host.ts'
import { createProgramFor } from './program.ts'
import type { CliInputs } from './run-command.ts'
import { suggestCommands } from './suggest-commands.ts'

/** The width of help that goes to a file or a pager. */
const DEFAULT_HELP_COLUMNS = 80

/** Runs one command and returns its exit code. Never rejects. */
export async function runCli(inputs: CliInputs): Promise<ExitCode> {
  let exitCode: ExitCode = EXIT.done
  const host: CommandHost = {
    async run(command, work) {
      const { runCommand } = await import('./run-command.ts')
      exitCode = await runCommand(inputs, command, work)
    },
  }
  // On a usage error, commander exits before parsing options, so detect --json manually.
  const isJson = inputs.args
    .slice(0, inputs.args.includes('--') ? inputs.args.indexOf('--') : undefined)
    .includes('--json')
  const output: string[] = []
  const program = withoutExit(
    await createProgramFor(host, inputs.args),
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
    outputError: (text) => writeError(withUpgradeNotes(withSuggestions(command, text))),
  })
  for (const child of command.commands) withoutExit(child, streams, listen)
  return command
}

/** Replaces commander's guess at an unknown command, which goes by spelling alone, if there is a better one. */
function withSuggestions(command: Command, error: string): string {
  const [message, name] = /^error: unknown command '(.*)'/.exec(error) ?? []
  const suggestions = name === undefined ? [] : suggestCommands(command, name)
  if (suggestions.length === 0) return error === `${message}\n` ? `${error}(--help lists the commands)\n` : error
  const choices = new Intl.ListFormat('en', { type: 'disjunction' }).format(suggestions.map((line) => `"${line}"`))
  return `${message}\n(Did you mean ${choices}?)\n`
}
