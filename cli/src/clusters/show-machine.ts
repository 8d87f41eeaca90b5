import { generationReference } from '@muster/clusters/operations/drain-machines.ts'
import { formatSize } from '@muster/clusters/planning/format-catalog.ts'
import { explainHost } from '@muster/clusters/status/host-status.ts'
import { formatMachineDetails, machineActivity } from '@muster/clusters/status/machine-details.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { ClusterHost, ClusterMachine, ClusterStatus } from '@muster/protocol/wire/clusters/cluster-status.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { CliDeps } from '../deps.ts'
import { formatFields } from '../terminal/table.ts'
import { type ClusterControl, openCluster } from './cluster-control.ts'
import { nextStepLines, statusAge } from './format-status.ts'
import { parseMachineAddress } from './machine-address.ts'
import { printEvents } from './watch-deployment.ts'

/** Prints the status of a cluster's machine. @throws {CliError} usage, not-found */
export async function showClusterMachine(deps: CliDeps, address: string): Promise<ExitCode> {
  const { terminal } = deps
  const { cluster, machine: reference } = parseMachineAddress(address)
  const control = await openCluster(deps, cluster)
  const { status } = await control.describe()
  const host = findOwnMachine(status, reference)
  const hostFields = host === undefined ? [] : formatHost(deps, host)
  if (host !== undefined && !status?.machines.some(({ name }) => name === host.worker)) {
    const size = host.capacity && formatSize(host.capacity)
    terminal.print(formatFields(terminal, [...hostFields, ['size', size], ['worker', `${host.worker}, not running`]]))
    terminal.printJson({ cluster: control.cluster.name, host })
    return EXIT.done
  }
  const machine = requireMachine(control, status, host?.name === reference ? host.worker : reference)
  const activity = machineActivity(machine.state, machine.details)
  const fields = formatFields(terminal, [
    ['name', `${cluster}/${machine.name}`],
    ['service', machine.service],
    ['cloud', machine.cloud],
    ...hostFields,
    ['addresses', machine.addresses.join(', ') || undefined],
    ['state', `${machine.state} for ${statusAge(deps, machine)}${activity === machine.state ? '' : `, ${activity}`}`],
    ['reason', machine.reason],
    ...formatMachineDetails(machine.details).map(
      ({ label, value }) => [label.toLowerCase(), value && printable(value)] as const,
    ),
  ])
  terminal.print([fields, ...nextStepLines(machine.nextSteps)].join('\n'))
  terminal.printJson({ cluster: control.cluster.name, machine, host })
  return EXIT.done
}

/** Prints the events of all machines that have had this name, even if none is left. @throws {CliError} usage, not-found */
export async function showMachineEvents(deps: CliDeps, address: string): Promise<ExitCode> {
  const { cluster, machine: reference } = parseMachineAddress(address)
  const control = await openCluster(deps, cluster)
  const { status } = await control.describe()
  const host = findOwnMachine(status, reference)
  const [name] = (host?.worker ?? reference).split(':')
  const events = (await control.newEvents()).filter(({ machine }) => machine === name)
  if (events.length === 0) {
    if (host === undefined) requireMachine(control, status, reference)
    deps.terminal.note('No events yet.')
  }
  printEvents(deps, events)
  return EXIT.done
}

function findOwnMachine(status: ClusterStatus | undefined, reference: string): ClusterHost | undefined {
  return status?.hosts?.find(({ name, worker }) => name === reference || worker === reference)
}

function formatHost(deps: CliDeps, host: ClusterHost): readonly (readonly [string, string | undefined])[] {
  const { name, state, since } = host
  return [
    ['own machine', `${name}, ${state}${since === undefined ? '' : ` for ${statusAge(deps, { since })}`}`],
    ['note', printable(explainHost(host)) || undefined],
  ]
}

/** A name alone means its newest generation. */
function requireMachine(control: ClusterControl, status: ClusterStatus | undefined, reference: string): ClusterMachine {
  const found = status?.machines.findLast((one) => one.name === reference || generationReference(one) === reference)
  if (found !== undefined) return found
  throw new CliError('not-found', `${control.cluster.name} has no machine "${reference}"`, {
    hint: 'Run "muster machine list" to see your machines.',
  })
}
