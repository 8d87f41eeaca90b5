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
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import type { CloudMachine, MachineAction } from '@muster/protocol/wire/clusters/cloud-machines.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { Command } from 'commander'
import type { CliDeps } from '../deps.ts'
import { formatTable } from '../terminal/table.ts'
import { openOwnCloud } from './cloud.ts'

/** The options with which a cloud's owner acts on any user's machines there. */
export interface CloudOwnerOptions {
  readonly cloud?: string
  readonly user?: string
  readonly yes?: boolean
  readonly deleteData?: boolean
  readonly wait?: boolean
}

/** The verb for each action, and the state in which a machine that still exists is done. */
const ACTIONS = {
  terminate: { verb: 'Delete', done: 'deleted' },
  stop: { verb: 'Stop', done: 'stopped' },
  start: { verb: 'Start', done: 'running' },
} as const satisfies Record<MachineAction, unknown>

const POLL_INTERVAL_MS = 2_000
const WAIT_TIMEOUT_MS = 300_000

const HELP = `
As the owner of a cloud, add --cloud to act on any user's machines there, named USER/CLUSTER/MACHINE or by ID:
  muster machine list --cloud cern
  muster machine stop --cloud cern alice/lab/head-0
  muster machine delete --cloud cern --user alice --delete-data   # Revoke her access first, or they are replaced`

/** Adds `--cloud` and the options that go with it. */
export function addCloudOwnerOptions(command: Command): Command {
  return command
    .option('--cloud <name>', 'Act as the owner of this cloud')
    .option('--user <name>', 'With --cloud: all machines of this user or group')
    .option('--no-wait', 'With --cloud: return once its agent has accepted the order')
    .addHelpText('after', HELP)
}

type ForCloud = CloudOwnerOptions & { readonly cloud: string }

/** Whether the user acts as a cloud's owner. @throws {CliError} usage */
export function isForCloud(options: CloudOwnerOptions): options is ForCloud {
  if (options.cloud === undefined && options.user !== undefined) throw new CliError('usage', '--user needs --cloud')
  return options.cloud !== undefined
}

async function connect(deps: CliDeps, name: string): Promise<SendToCloudAgent> {
  const { cloud, client } = await openOwnCloud(deps, name)
  return throughCoordinator(client, cloud.id, () => deps.clock.now(), deps.signal)
}

/** Lists every machine in a cloud, including those of its guests. */
export async function listAsCloudOwner(deps: CliDeps, { cloud: name, user }: ForCloud): Promise<ExitCode> {
  const machines = selectCloudMachines(await listCloudMachines(await connect(deps, name)), [], user)
  deps.terminal.print(
    machines.length === 0 ? 'No machines.' : formatTable(deps.terminal, ...cloudMachineTable(machines)),
  )
  deps.terminal.printJson({ machines })
  return EXIT.done
}

/** Stops, starts or deletes machines without draining them. The cloud's agent verifies the signed order. */
export async function changeAsCloudOwner(
  deps: CliDeps,
  action: MachineAction,
  references: readonly string[],
  options: ForCloud,
): Promise<ExitCode> {
  const { terminal } = deps
  const { cloud: name } = options
  if (references.length === 0 && options.user === undefined) {
    throw new CliError('usage', `Specify the machines to ${action}, or --user`, {
      hint: `List them: muster machine list --cloud ${name}`,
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
  { yes = false, deleteData = false }: CloudOwnerOptions,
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
  const deadline = clock.monotonic() + stretched(clock, WAIT_TIMEOUT_MS)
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
          hint: 'The agent keeps trying. Follow it with "muster machine list --cloud CLOUD".',
        },
      )
    }
    await clock.sleep(POLL_INTERVAL_MS, signal)
  }
}
