import type { Command } from 'commander'
import { createProgram } from '../src/program.ts'

/** The command tree, without anything to run. */
export const PROGRAM = createProgram({ run: async () => undefined })

/** The subcommands that `--help` lists. */
export function subcommands(command: Command): readonly Command[] {
  return command
    .createHelp()
    .visibleCommands(command)
    .filter((child) => child.name() !== 'help')
}

/** The commands at or below this one that have no subcommands. */
export function leafCommands(command: Command = PROGRAM): readonly Command[] {
  const below = subcommands(command)
  return below.length === 0 ? [command] : below.flatMap((child) => leafCommands(child))
}

/** Such as `muster cluster list`. */
export function commandPath(command: Command): string {
  return command.parent === null ? command.name() : `${commandPath(command.parent)} ${command.name()}`
}
