import {
  changeCloudMachines,
  cloudMachineTable,
  formatReplacement,
  listCloudMachines,
  type SendToCloudAgent,
  selectCloudMachines,
} from '@muster/clusters/operations/cloud-machines.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { textTable } from '@muster/protocol/format/text-table.ts'
import { CloudMachinesResponse, type MachineAction } from '@muster/protocol/wire/clusters/cloud-machines.ts'
import { print, printJson } from '@muster/runtime/commands/command-io.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { Argument, type Command } from 'commander'
import { Value } from 'typebox/value'
import { type AgentFlags, loadAgentSettings } from '../config/agent-settings.ts'
import { AgentError } from '../enrollment/agent-error.ts'
import type { AgentIo } from './agent-io.ts'
import { withAgentOptions } from './agent-options.ts'
import { requestAgent } from './request-agent.ts'
import { runCommand } from './run-command.ts'

interface MachinesFlags extends AgentFlags {
  readonly user?: string
  readonly deleteData?: boolean
  readonly json?: boolean
}

const HELP = `
Examples:
  muster-cloud-agent machines                            # list every machine with its user
  muster-cloud-agent machines stop alice/lab/head-0      # power it off and keep its disk
  muster-cloud-agent machines terminate --user alice --delete-data

The agent must be running, but the coordinator need not be. The command returns once the agent has accepted the
request; list the machines again to see the result.`

/** Registers `machines`. */
export function registerMachines(program: Command, io: AgentIo): void {
  const command = program
    .command('machines')
    .description("list, stop, start or delete any user's machines in this cloud")
  withAgentOptions(command)
    .addArgument(new Argument('[action]', 'what to do').choices(['list', 'stop', 'start', 'terminate']).default('list'))
    .argument('[machine...]', 'USER/CLUSTER/MACHINE or ID')
    .option('--user <name>', 'all machines of this user or group')
    .option('--delete-data', 'confirm that terminate may destroy disks with data')
    .option('--json', 'print JSON')
    .addHelpText('after', HELP)
    .action((action: MachineAction | 'list', references: readonly string[], flags: MachinesFlags) => {
      if (action !== 'list' && references.length === 0 && flags.user === undefined)
        command.error(`error: specify the machines to ${action}, or --user`)
      return runCommand(io, flags.json === true, () => run(io, action, references, flags))
    })
}

async function run(
  io: AgentIo,
  action: MachineAction | 'list',
  references: readonly string[],
  flags: MachinesFlags,
): Promise<ExitCode> {
  const settings = await loadAgentSettings(flags)
  const decode = (message: object) => (Value.Check(CloudMachinesResponse, message) ? message : undefined)
  const send: SendToCloudAgent = async (request) => {
    const response = await requestAgent(settings, 'machines', decode, io.signal, { request })
    if (response !== undefined) return response
    throw new AgentError('not-ready', 'The agent is not running', {
      hint: 'Start it first. Without it, "muster-cloud-agent instances" lists the machines.',
    })
  }
  const selected = selectCloudMachines(await listCloudMachines(send), references, flags.user)
  const machines =
    action === 'list' ? selected : await changeCloudMachines(send, action, selected, flags.deleteData === true)
  const warning = action === 'terminate' ? formatReplacement(selected) : undefined
  if (flags.json === true) printJson(io, { machines, ...(warning === undefined ? {} : { warning }) })
  else {
    const [head, rows] = cloudMachineTable(machines)
    for (const line of textTable(
      head,
      rows.map((row) => row.map((cell) => printable(cell))),
    ))
      print(io, line)
    if (warning !== undefined) io.errors.write(`warning: ${printable(warning)}.\n`)
  }
  return EXIT.done
}
