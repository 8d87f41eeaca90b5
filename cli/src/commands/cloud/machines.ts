import {
  changeCloudMachines,
  cloudMachineName,
  cloudMachineTable,
  formatCloudMachineState,
  formatDataLoss,
  formatReplacement,
  listCloudMachines,
  type SendToCloudAgent,
  selectCloudMachines,
  throughCoordinator,
} from '@muster/clusters/operations/cloud-machines.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import type { CloudMachine, MachineAction } from '@muster/protocol/wire/clusters/cloud-machines.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { CliError } from '../../cli-error.ts'
import { openOwnCloud } from '../../clouds/cloud.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { formatTable } from '../../terminal/table.ts'

interface MachinesOptions {
  readonly user?: string
  readonly yes?: boolean
  readonly deleteData?: boolean
  readonly wait?: boolean
}

/** The command for each action, and the state in which a machine that still exists is done. */
const ACTIONS = {
  terminate: {
    description: "Delete any user's machines in your cloud, without draining them",
    verb: 'Delete',
    done: 'deleted',
  },
  stop: {
    description: "Power off any user's machines in your cloud, and keep their disks",
    verb: 'Stop',
    done: 'stopped',
  },
  start: { description: 'Start machines that you have stopped in your cloud', verb: 'Start', done: 'running' },
} as const satisfies Record<MachineAction, unknown>

const POLL_INTERVAL_MS = 2_000
const WAIT_TIMEOUT_MS = 300_000

const EXAMPLES = `
Examples:
  muster cloud machines cern                                   # List every machine with its user
  muster cloud stop cern alice/lab/head-0                      # Power it off until you start it again
  muster unshare cloud cern alice                              # Revoke access first, so that nothing is replaced
  muster cloud terminate cern --user alice --yes --delete-data # Then delete what is left

The order is signed locally and verified by the cloud agent. The cluster's owner sees it in the cluster's events.`

/** `muster cloud machines`, `stop`, `start` and `terminate` */
export function addCloudMachines(parent: Command, host: CommandHost): void {
  const listing = parent
    .command('machines')
    .description("List every machine in your cloud, including your guests'")
    .argument('<cloud>', 'Cloud name or ID')
    .option('--user <name>', 'Only the machines of this user or group')
    .addHelpText('after', EXAMPLES)
  listing.action((name: string, options: MachinesOptions) => host.run(listing, (deps) => list(deps, name, options)))
  for (const action of ['stop', 'start', 'terminate'] as const) {
    const command = parent
      .command(action)
      .description(ACTIONS[action].description)
      .argument('<cloud>', 'Cloud name or ID')
      .argument('[machine...]', 'USER/CLUSTER/MACHINE or ID, as listed by "muster cloud machines"')
      .option('--user <name>', 'All machines of this user or group')
      .option('--no-wait', 'Return once the agent has accepted the order')
      .addHelpText('after', EXAMPLES)
    if (action !== 'start') command.option('-y, --yes', 'Skip the confirmation prompt')
    if (action === 'terminate') command.option('--delete-data', 'Confirm that disks with data are destroyed')
    command.action((name: string, references: readonly string[], options: MachinesOptions) =>
      host.run(command, (deps) => change(deps, action, { name, references }, options)),
    )
  }
}

async function connect(deps: CliDeps, name: string): Promise<SendToCloudAgent> {
  const { cloud, client } = await openOwnCloud(deps, name)
  return throughCoordinator(client, cloud.id, () => deps.clock.now(), deps.signal)
}

async function list(deps: CliDeps, name: string, { user }: MachinesOptions): Promise<ExitCode> {
  const machines = selectCloudMachines(await listCloudMachines(await connect(deps, name)), [], user)
  deps.terminal.print(
    machines.length === 0 ? 'No machines.' : formatTable(deps.terminal, ...cloudMachineTable(machines)),
  )
  deps.terminal.printJson({ machines })
  return EXIT.done
}

async function change(
  deps: CliDeps,
  action: MachineAction,
  { name, references }: { readonly name: string; readonly references: readonly string[] },
  options: MachinesOptions,
): Promise<ExitCode> {
  const { terminal } = deps
  if (references.length === 0 && options.user === undefined) {
    throw new CliError('usage', `Specify the machines to ${action}, or --user`, {
      hint: `List them: muster cloud machines ${name}`,
    })
  }
  const send = await connect(deps, name)
  const selected = selectCloudMachines(await listCloudMachines(send), references, options.user).filter(
    ({ stopReason }) => action !== 'start' || references.length > 0 || stopReason === 'cloud-owner',
  )
  if (selected.length === 0) {
    terminal.print(`${printable(options.user ?? '')} has no machines to ${action}.`)
    terminal.printJson({ machines: [] })
    return EXIT.done
  }
  terminal.print(formatTable(terminal, ...cloudMachineTable(selected)))
  const deleteData = await confirm(deps, action, selected, options)
  const accepted = await changeCloudMachines(send, action, selected, deleteData)
  const machines = options.wait === false ? accepted : await waitUntilDone(deps, send, action, selected)
  const count = formatCount(selected.length, 'machine')
  terminal.print(
    options.wait === false ? `The agent has accepted the order for ${count}.` : `${count} ${ACTIONS[action].done}.`,
  )
  terminal.printJson({ action, machines })
  return EXIT.done
}

/** @returns whether the owner has confirmed the loss of data @throws {CliError} declined, not-interactive */
async function confirm(
  { terminal, signal }: CliDeps,
  action: MachineAction,
  machines: readonly CloudMachine[],
  { yes = false, deleteData = false }: MachinesOptions,
): Promise<boolean> {
  const requireYes = async (message: string) => {
    if (!(await terminal.confirm(message, signal))) throw new CliError('declined', 'Nothing was changed')
  }
  const replacement = action === 'terminate' ? formatReplacement(machines) : undefined
  if (replacement !== undefined) terminal.warn(`${printable(replacement)}.`)
  if (action !== 'start' && !yes)
    await requireYes(`${ACTIONS[action].verb} ${formatCount(machines.length, 'machine')}?`)
  const loss = action === 'terminate' ? formatDataLoss(machines) : undefined
  if (loss === undefined || deleteData || yes || !terminal.isInteractive) return deleteData
  await requireYes(`${printable(loss)}. Destroy them?`)
  return true
}

/** @returns those of the machines that still exist @throws {CliError} agent-silent */
async function waitUntilDone(
  { clock, signal }: CliDeps,
  send: SendToCloudAgent,
  action: MachineAction,
  selected: readonly CloudMachine[],
): Promise<readonly CloudMachine[]> {
  const keyOf = ({ id, createdAt }: CloudMachine) => `${id} ${createdAt}`
  const keys = new Set(selected.map(keyOf))
  const deadline = clock.monotonic() + WAIT_TIMEOUT_MS
  for (;;) {
    const machines = (await listCloudMachines(send)).filter((machine) => keys.has(keyOf(machine)))
    const unfinished = machines.filter(({ state }) => state !== ACTIONS[action].done)
    const stuck = unfinished.find(({ problem }) => problem !== undefined) ?? unfinished[0]
    if (stuck === undefined) return machines
    if (stuck.problem !== undefined || clock.monotonic() >= deadline) {
      throw new CliError(
        'agent-silent',
        printable(`${cloudMachineName(stuck)} is still ${formatCloudMachineState(stuck)}`),
        {
          hint: 'The agent keeps trying. Follow it with "muster cloud machines CLOUD".',
        },
      )
    }
    await clock.sleep(POLL_INTERVAL_MS, signal)
  }
}
