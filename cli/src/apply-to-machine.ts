import { printable } from '@muster/protocol/encoding/printable.ts'
import type { FinishedApply, OwnedMachine, Proposal } from '@muster/protocol/orders/owned-machine.ts'
import { hasSucceeded } from '@muster/protocol/wire/apply-success.ts'
import type { Machine } from '@muster/protocol/wire/machines.ts'
import type { Planned, Refused } from '@muster/protocol/wire/order-messages.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from './cli-error.ts'
import { fillInMissing, showParameters } from './context-parameters.ts'
import { nameOf } from './machine-context.ts'
import { newsOf, showPlan, showRefusal, showSteps, summarizeApply } from './pairing-report.ts'
import type { CliWorld } from './world.ts'

/** A context for one machine. */
export interface ApplyWork {
  readonly machine: Pick<Machine, 'id' | 'name'>
  readonly proposal: Proposal
  /** Ask before it is applied. */
  readonly isAsked: boolean
}

/**
 * Shows what a context would change on a machine, asks if that is anything, and applies it.
 *
 * @throws {CliError} invalid-context - the machine refused it; declined
 * @throws {OrderError} machine-silent, refused, …
 */
export async function applyToMachine(world: CliWorld, owned: OwnedMachine, work: ApplyWork): Promise<FinishedApply> {
  const { terminal, signal } = world
  const name = printable(work.machine.name)
  const plan = await planFilledIn(world, owned, work.proposal)
  if (plan.type === 'refused') {
    showRefusal(terminal, plan)
    throw new CliError('invalid-context', `${name} refused the context: ${printable(plan.message)}`, {
      hint: `Correct the context and publish it. Then: muster machine apply ${name} ${work.proposal.context.name}`,
    })
  }
  showParameters(world, plan.parameters ?? [])
  showPlan(terminal, plan)
  // A new version may differ in comments only; the machine is still told that it has it.
  const changes = plan.total ?? plan.changes.length
  if (work.isAsked && changes > 0 && !(await terminal.confirm(`Apply this to ${name}?`, signal))) {
    throw new CliError('declined', `Nothing was changed on ${name}`, {
      hint: `Do it later with: muster machine apply ${name} ${work.proposal.context.name}`,
    })
  }
  return await owned.apply(plan.ticket, showSteps(terminal, changes))
}

/** The plan of a machine, after questions for the values that it has not. */
async function planFilledIn(world: CliWorld, owned: OwnedMachine, proposal: Proposal): Promise<Planned | Refused> {
  const plan = await owned.plan(proposal)
  if (plan.type !== 'refused') return plan
  const filledIn = await fillInMissing(world, proposal, plan)
  return filledIn === undefined ? plan : await owned.plan(filledIn)
}

/** Says how an apply ended. */
export function reportApply(world: CliWorld, { machine, proposal }: ApplyWork, finished: FinishedApply): ExitCode {
  const { terminal } = world
  const { summary, report } = finished
  const isDone = hasSucceeded(summary)
  for (const line of newsOf(report)) terminal.note(`  ${printable(line)}`)
  terminal.print(summarizeApply(terminal, machine.name, nameOf(proposal), summary))
  const { name, version } = proposal.context
  terminal.printJson({ machineId: machine.id, name: machine.name, context: { name, version }, isDone, summary, report })
  if (isDone || summary.outcome === 'waiting') return EXIT.done
  terminal.note(`See what failed: muster machine history ${printable(machine.name)}`)
  return EXIT.failed
}
