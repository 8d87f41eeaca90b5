import { programName } from '@muster/contexts/plan/program-name.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { HistoryEntry } from '@muster/protocol/wire/order-messages.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { timeAgo } from '../age.ts'
import type { CommandHost } from '../command-host.ts'
import { findMachine } from '../machine.ts'
import { nameOf } from '../machine-context.ts'
import { openOwnerClient, speakWith } from '../owner-client.ts'
import { openServer } from '../server.ts'
import type { CliWorld } from '../world.ts'

/** `muster machine history` */
export function addMachineHistory(parent: Command, host: CommandHost): void {
  const command = parent
    .command('history')
    .description('show the last applies of a machine, with the last lines of their scripts')
    .argument('<machine>', 'name or id')
    .addHelpText('after', '\nThe machine itself tells this, so it must be online. The coordinator cannot read it.')
  command.action((wanted: string) => host.run(command, (world) => history(world, wanted)))
}

async function history(world: CliWorld, wanted: string): Promise<ExitCode> {
  const api = await openServer(world)
  const client = await openOwnerClient(world, api)
  const machine = await findMachine(world, api, wanted)
  const { history: entries = [] } = await speakWith(world, client, machine).look(['history'])
  if (entries.length === 0) world.terminal.print(`Nothing was applied to ${printable(machine.name)} yet.`)
  for (const entry of entries) for (const line of linesOf(world, entry)) world.terminal.print(line)
  world.terminal.printJson({ machineId: machine.id, name: machine.name, history: entries })
  return EXIT.done
}

function linesOf(world: CliWorld, entry: HistoryEntry): readonly string[] {
  const { summary, kind, by, changes, warnings, programs } = entry
  const who = by === undefined ? '' : `  by ${printable(by)}`
  const title = `${timeAgo(world, summary.finishedAt)}  ${kind === 'undo' ? 'undo' : summary.outcome}  ${printable(nameOf(entry))}${who}`
  return [
    title,
    ...changes.flatMap((change) => change.split('\n')).map((line) => `  ${printable(line)}`),
    ...warnings.map((warning) => `  warning: ${printable(warning)}`),
    ...programs.flatMap(({ address, exitCode, isTimedOut, lastLines }) => [
      `  ${printable(programName(address))}: ${isTimedOut ? 'timed out' : `exit code ${exitCode ?? 'none'}`}`,
      ...lastLines.map((line) => `    ${printable(line)}`),
    ]),
  ]
}
