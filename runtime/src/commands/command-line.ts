import { Command, CommanderError } from 'commander'
import { EXIT } from '../lifecycle/exit.ts'
import type { CommandIo } from './command-io.ts'
import { withUpgradeNotes } from './upgrade-notes.ts'

/** A program with commands. */
export interface CommandLine<Io extends CommandIo> {
  readonly name: string
  readonly description: string
  readonly version: string
  /** Commands in help order. Each is loaded lazily, because loading all of them takes longer than most take to run. */
  readonly commands: ReadonlyMap<string, () => Promise<(program: Command, io: Io) => void>>
}

/** Parses and runs a command line, and sets the exit code on `io`. */
export async function runCommandLine<Io extends CommandIo>(
  line: CommandLine<Io>,
  io: Io,
  args: readonly string[],
): Promise<void> {
  try {
    await withoutExit(await createProgram(line, io, args[0]), io, line.name).parseAsync(args, { from: 'user' })
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error
    io.setExitCode(error.exitCode === 0 ? EXIT.done : EXIT.usage)
  }
}

/** Registers only the requested command, none for `--version`, and all of them for help and unknown commands. */
async function createProgram<Io extends CommandIo>(
  { name, description, version, commands }: CommandLine<Io>,
  io: Io,
  requested: string | undefined,
): Promise<Command> {
  const program = new Command(name).description(description).version(version)
  if (requested === '--version') return program
  const load = commands.get(requested ?? '')
  const loaders = load === undefined ? [...commands.values()] : [load]
  for (const register of await Promise.all(loaders.map((one) => one()))) register(program, io)
  return program
}

/** Commander writes to our streams and throws instead of leaving the process. */
function withoutExit(command: Command, io: CommandIo, name: string): Command {
  command.exitOverride().configureOutput({
    writeOut: (text) => io.output.write(text),
    writeErr: (text) => io.errors.write(text),
    outputError: (text, write) => write(withUpgradeNotes(`${text}(run ${name} --help to list the commands)\n`)),
  })
  for (const child of command.commands) withoutExit(child, io, name)
  return command
}
