import { printable } from '@muster/protocol/encoding/printable.ts'
import { hasSucceeded } from '@muster/protocol/wire/apply-success.ts'
import type { UndoView } from '@muster/protocol/wire/order-messages.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import { findMachine } from '../machine.ts'
import { nameOf } from '../machine-context.ts'
import { openOwnerClient, speakWith } from '../owner-client.ts'
import { showSteps } from '../pairing-report.ts'
import { openServer } from '../server.ts'
import type { CliWorld } from '../world.ts'

interface UndoOptions {
  readonly force?: boolean
  readonly yes?: boolean
}

/** Most paths that are listed; the rest is counted. */
const MAX_LISTED = 20

/** `muster machine undo` */
export function addMachineUndo(parent: Command, host: CommandHost): void {
  const command = parent
    .command('undo')
    .description('take the last apply of a machine back')
    .argument('<machine>', 'name or id')
    .option('--force', 'also undo changes that others have made there since')
    .option('-y, --yes', 'do not ask')
  command.action((wanted: string, options: UndoOptions) => host.run(command, (world) => undo(world, wanted, options)))
}

async function undo(world: CliWorld, wanted: string, options: UndoOptions): Promise<ExitCode> {
  const { terminal, signal } = world
  const api = await openServer(world)
  const client = await openOwnerClient(world, api)
  const machine = await findMachine(world, api, wanted)
  const name = printable(machine.name)
  const owned = speakWith(world, client, machine)
  const view = await owned.look(['undo'])
  if (view.undo === undefined) throw new CliError('not-found', `There is nothing to take back on ${name}`)
  showUndo(world, view.undo)
  if (view.undo.changedSince.length > 0 && options.force !== true) {
    throw new CliError('declined', `Files on ${name} have changed since the last apply`, {
      hint: 'Look at them; with --force they become what they were before it.',
    })
  }
  if (options.yes !== true && !(await terminal.confirm(`Take the last apply of ${name} back?`, signal))) {
    throw new CliError('declined', 'Nothing was changed on the machine')
  }
  const { summary, report } = await owned.undo(view.ticket, options.force === true, showSteps(terminal))
  const isDone = hasSucceeded(summary)
  for (const line of report) terminal.note(`  ${printable(line)}`)
  const now =
    view.undo.context === undefined ? 'has no context' : `has ${printable(nameOf({ context: view.undo.context }))}`
  terminal.print(isDone ? `Undone: ${name} ${now} again.` : `Not everything on ${name} could be taken back.`)
  terminal.printJson({ machineId: machine.id, name: machine.name, context: view.undo.context, isDone, summary, report })
  return isDone ? EXIT.done : EXIT.failed
}

function showUndo({ terminal }: CliWorld, { paths, irreversible, changedSince }: UndoView): void {
  for (const path of paths.slice(0, MAX_LISTED)) terminal.note(`~ ${printable(path)}`)
  if (paths.length > MAX_LISTED) terminal.note(`  and ${paths.length - MAX_LISTED} more`)
  for (const what of irreversible) terminal.note(`! stays: ${printable(what)}`)
  for (const path of changedSince) terminal.note(`! changed since: ${printable(path)}`)
}
