import { printable } from '@muster/protocol/encoding/printable.ts'
import { hasSucceeded } from '@muster/protocol/format/apply-result.ts'
import { nameOf } from '@muster/protocol/orders/owned-machine.ts'
import type { UndoView } from '@muster/protocol/wire/machines/order-messages.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { connectToMachine, openOwnerClient } from '../../auth/owner-client.ts'
import { openServer } from '../../auth/server.ts'
import { CliError } from '../../cli-error.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { findMachine } from '../../machines/find-machine.ts'
import { showSteps } from '../../machines/format-apply.ts'

interface UndoOptions {
  readonly force?: boolean
  readonly yes?: boolean
}

/** Maximum number of paths to list. The rest are only counted. */
const MAX_LISTED = 20

/** `muster machine undo` */
export function addMachineUndo(parent: Command, host: CommandHost): void {
  const command = parent
    .command('undo')
    .description('Undo the last apply on a machine')
    .argument('<machine>', 'Machine name or ID')
    .option('--force', 'Also overwrite files that were modified after the apply')
    .option('-y, --yes', 'Skip the confirmation prompt')
  command.action((reference: string, options: UndoOptions) =>
    host.run(command, (deps) => undo(deps, reference, options)),
  )
}

async function undo(deps: CliDeps, reference: string, options: UndoOptions): Promise<ExitCode> {
  const { terminal, signal } = deps
  const api = await openServer(deps)
  const client = await openOwnerClient(deps, api)
  const machine = await findMachine(deps, api, reference)
  const name = printable(machine.name)
  const owned = connectToMachine(deps, client, machine)
  const view = await owned.inspect(['undo'])
  if (view.undo === undefined) throw new CliError('not-found', `There is nothing to undo on ${name}`)
  showUndo(deps, view.undo)
  if (view.undo.changedSince.length > 0 && options.force !== true) {
    throw new CliError('declined', `Files on ${name} have changed since the last apply`, {
      hint: 'Review those files first. --force restores them to their state before the apply, and saves a copy of each.',
    })
  }
  if (options.yes !== true && !(await terminal.confirm(`Undo the last apply on ${name}?`, signal))) {
    throw new CliError('declined', 'Nothing was changed on the machine')
  }
  const { summary, report } = await owned.undo(view.ticket, options.force === true, showSteps(terminal))
  const isDone = hasSucceeded(summary)
  for (const line of report) terminal.note(`  ${printable(line)}`)
  const now =
    view.undo.context === undefined ? 'has no context' : `has ${printable(nameOf({ context: view.undo.context }))}`
  terminal.print(isDone ? `Undone: ${name} ${now} again.` : `Some changes on ${name} could not be undone.`)
  terminal.printJson({ machineId: machine.id, name: machine.name, context: view.undo.context, isDone, summary, report })
  return isDone ? EXIT.done : EXIT.failed
}

function showUndo({ terminal }: CliDeps, { paths, packages, irreversible, changedSince }: UndoView): void {
  for (const path of paths.slice(0, MAX_LISTED)) terminal.note(`~ ${printable(path)}`)
  if (paths.length > MAX_LISTED) terminal.note(`  and ${paths.length - MAX_LISTED} more`)
  if (packages?.removed.length) terminal.note(`- packages: ${printable(packages.removed.join(', '))}`)
  if (packages?.reinstalled.length) terminal.note(`+ packages: ${printable(packages.reinstalled.join(', '))}`)
  for (const what of irreversible) terminal.note(`! cannot be undone: ${printable(what)}`)
  for (const path of changedSince) terminal.note(`! modified since: ${printable(path)}`)
}
