import { printable } from '@muster/protocol/encoding/printable.ts'
import { nameOf } from '@muster/protocol/orders/owned-machine.ts'
import type { DecisionOptions } from '@muster/protocol/wire/orders/order-messages.ts'
import { decisionsOf } from '@muster/protocol/wire/orders/order-messages.ts'
import type { ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { Command } from 'commander'
import { connectToMachine, openOwnerClient } from '../../auth/owner-client.ts'
import { openServer } from '../../auth/server.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { applyPlan, reportApply } from '../../machines/apply-to-machine.ts'
import { findMachine } from '../../machines/find-machine.ts'
import { showPlan } from '../../machines/format-apply.ts'
import { collectDecisions, withDecisionOptions } from '../../machines/plan-prompts.ts'

interface UndoOptions extends DecisionOptions {
  readonly yes?: boolean
}

/** `muster machine undo` */
export function addMachineUndo(parent: Command, host: CommandHost): void {
  const command = withDecisionOptions(parent.command('undo'))
    .description('Switch a machine back to its previous context')
    .argument('<machine>', 'Machine name or ID')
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
  if (view.undo === undefined) {
    throw new CliError('not-found', `There is nothing to undo on ${name}`, {
      hint: `Undo goes back one step. To go further, run: muster machine apply ${name} CONTEXT@VERSION`,
    })
  }
  const proposal = { context: view.undo.context ?? { name: 'no context', digest: '' } }
  const plan = await owned.planUndo()
  terminal.note(`${name} returns to ${printable(nameOf(proposal))}:`)
  showPlan(terminal, plan)
  const decisions = await collectDecisions(deps, plan, decisionsOf(options), options.yes !== true)
  if (options.yes !== true && !(await terminal.confirm(`Undo the last apply on ${name}?`, signal))) {
    throw new CliError('declined', 'Nothing was changed on the machine')
  }
  return reportApply(deps, { machine, proposal }, await applyPlan(deps, owned, { name, plan, decisions }))
}
