import type { ApiClient } from '@muster/protocol/api/client.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { OrderError } from '@muster/protocol/orders/order-error.ts'
import type { FinishedApply, Proposal } from '@muster/protocol/orders/owned-machine.ts'
import { type Rolled, rollOut } from '@muster/protocol/orders/roll-out.ts'
import { hasSucceeded } from '@muster/protocol/wire/apply-success.ts'
import type { Machine } from '@muster/protocol/wire/machines.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { applyToMachine, reportApply } from '../apply-to-machine.ts'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import { type ParameterOptions, withParameterOptions } from '../context-parameters.ts'
import { findMachine, listMachines } from '../machine.ts'
import { nameOf, readProposal } from '../machine-context.ts'
import { openOwnerClient, speakWith } from '../owner-client.ts'
import { summarizeApply } from '../pairing-report.ts'
import { openServer } from '../server.ts'
import { findContext, parseContextName } from '../stored-context.ts'
import type { CliWorld } from '../world.ts'

interface ApplyOptions extends ParameterOptions {
  readonly allWith?: string
  readonly passphraseFile?: string
  readonly strict?: boolean
  readonly yes?: boolean
}

const EXAMPLES = `
Examples:
  muster machine apply lab-7 atlas               the latest version; shows what would change, and asks
  muster machine apply lab-7 atlas@3 --yes       for scripts
  muster machine apply --all-with atlas atlas@4  all machines that have atlas: one first, then the rest
  muster machine apply lab-7 pool --set workers=8 --parameters secrets
                                                 fills its parameters in; what is missing is asked for

Take it back with "muster machine undo MACHINE".`

/** `muster machine apply` */
export function addMachineApply(parent: Command, host: CommandHost): void {
  const command = withParameterOptions(parent.command('apply'))
    .description('give a machine another context, or another version of its own')
    .usage('[options] <machine> <context>')
    .argument('<machine>', 'name or id; with --all-with, the context')
    .argument('[context]', 'NAME, or NAME@VERSION')
    .option('--all-with <context>', 'change all machines that have this context, whatever its version')
    .option('--passphrase-file <file>', 'passphrase of a sealed context, in the first line of a file')
    .option('--strict', 'the machine refuses a context with warnings')
    .option('-y, --yes', 'do not ask')
    .addHelpText('after', EXAMPLES)
  command.action((first: string, second: string | undefined, options: ApplyOptions) =>
    host.run(command, (world) => apply(world, [first, second], options)),
  )
}

async function apply(
  world: CliWorld,
  [first, second]: readonly [string, string | undefined],
  options: ApplyOptions,
): Promise<ExitCode> {
  const wanted = options.allWith === undefined ? second : first
  if (wanted === undefined || (options.allWith !== undefined && second !== undefined)) {
    throw new CliError('usage', 'Name a machine and a context, or --all-with CONTEXT and a context', {
      hint: 'For example: muster machine apply lab-7 atlas',
    })
  }
  const api = await openServer(world)
  const client = await openOwnerClient(world, api)
  const proposal = await readProposal(world, api, { ...options, context: wanted })
  if (options.allWith !== undefined)
    return applyToAll(world, client, proposal, { ...options, allWith: options.allWith })
  const machine = await findMachine(world, api, first)
  const work = { machine, proposal, isAsked: options.yes !== true }
  return reportApply(world, work, await applyToMachine(world, speakWith(world, client, machine), work))
}

/** Asks once, with the plan of the first machine. */
async function applyToAll(
  world: CliWorld,
  client: OwnerClient,
  proposal: Proposal,
  options: ApplyOptions & { readonly allWith: string },
): Promise<ExitCode> {
  const { terminal } = world
  const machines = await machinesWith(world, client.api, options.allWith)
  const [first] = machines
  if (first === undefined) {
    terminal.print(`No machine has ${printable(options.allWith)}.`)
    terminal.printJson({ machines: [] })
    return EXIT.done
  }
  terminal.note(`${machines.length} machines: ${machines.map(({ name }) => printable(name)).join(', ')}`)
  terminal.note(`First ${printable(first.name)}; the others after its success.`)
  const rolled = await rollOut(machines, {
    change: (machine) => {
      const isFirst = machine === first
      // Interleaved steps of several machines cannot be read.
      const shown = isFirst ? world : { ...world, terminal: { ...terminal, note: () => undefined } }
      const work = { machine, proposal, isAsked: isFirst && options.yes !== true }
      return applyToMachine(shown, speakWith(world, client, machine), work)
    },
    isSuccess: ({ summary }) => hasSucceeded(summary),
    onRolled: (one) => terminal.print(lineOf(world, proposal, one)),
  })
  const left = rolled.filter((one) => !one.isDone && one.error === undefined)
  if (left.length > 0) terminal.print(`${left.length} more were left as they are.`)
  terminal.printJson({ machines: rolled.map(jsonOf) })
  const [tried] = rolled
  if (tried !== undefined && !tried.isDone && tried.error instanceof CliError) throw tried.error
  return rolled.every((one) => one.isDone && hasSucceeded(one.result.summary)) ? EXIT.done : EXIT.failed
}

async function machinesWith(world: CliWorld, api: ApiClient, name: string): Promise<readonly Machine[]> {
  const { id } = await findContext(world, api, parseContextName(name))
  const machines = await listMachines(world, api)
  // Those that answer first: a machine that is off tells nothing about the new version.
  return machines
    .filter(({ status }) => status.context?.id === id)
    .sort((one, other) => Number(other.isOnline) - Number(one.isOnline))
}

function lineOf(world: CliWorld, proposal: Proposal, one: Rolled<Machine, FinishedApply>): string {
  if (one.isDone) return summarizeApply(world.terminal, one.machine.name, nameOf(proposal), one.result.summary)
  return `${printable(one.machine.name)}: ${printable(messageOf(one.error))}`
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : 'not changed'
}

function jsonOf(one: Rolled<Machine, FinishedApply>) {
  const machine = { machineId: one.machine.id, name: one.machine.name }
  if (one.isDone) return { ...machine, isDone: hasSucceeded(one.result.summary), summary: one.result.summary }
  if (one.error === undefined) return { ...machine, isDone: false, isLeft: true }
  const code = one.error instanceof OrderError || one.error instanceof CliError ? one.error.code : 'internal'
  return { ...machine, isDone: false, error: { code, message: messageOf(one.error) } }
}
