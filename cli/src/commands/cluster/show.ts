import { formatBudget } from '@muster/clusters/costs/budget.ts'
import { formatPhase } from '@muster/clusters/definition/cloud-phase.ts'
import { machineName } from '@muster/clusters/definition/slots.ts'
import { deploymentProgress, stateOfMachine } from '@muster/clusters/status/deployment-progress.ts'
import { neededMachines } from '@muster/clusters/status/desired-counts.ts'
import { formatContextNotices, formatDeprecation } from '@muster/contexts/market/notices.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { formatTime } from '@muster/protocol/format/time.ts'
import type { ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import type {
  DeployedCloud,
  Deployment,
  MachineReport,
  NeededMachines,
} from '@muster/protocol/wire/clusters/deployments.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import type { ClusterDetails, KnownCluster } from '../../clusters/control/cluster-control.ts'
import { addVia, type Via } from '../../clusters/control/connect-agent.ts'
import { withClusterControl } from '../../clusters/control/select-control.ts'
import { progressTable } from '../../clusters/format-deployment.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { formatOrigin } from '../../sharing/origin.ts'
import { timeAgo } from '../../terminal/format-age.ts'
import { formatFields, formatTable } from '../../terminal/table.ts'

/** `muster cluster show` */
export function addClusterShow(parent: Command, host: CommandHost): void {
  const command = addVia(parent.command('show'))
    .description("Show a cluster's definition and machines")
    .argument('<cluster>', 'Cluster name or ID')
  command.action((reference: string, { via }: { readonly via?: Via }) =>
    host.run(command, (deps) => show(deps, reference, via)),
  )
}

async function show(deps: CliDeps, reference: string, via: Via | undefined): Promise<ExitCode> {
  const { cluster, deployment, ...marketStatus } = await withClusterControl(deps, reference, via, async (control) => ({
    cluster: control.cluster,
    ...(await control.describe()),
  }))
  const parts = [
    ...definitionParts(deps, cluster, marketStatus),
    ...(deployment ? deploymentParts(deps, cluster, deployment) : []),
  ]
  deps.terminal.print(parts.join('\n\n'))
  const { bundle: _bundle, ...shownDeployment } = deployment ?? {}
  deps.terminal.printJson({
    cluster,
    ...marketStatus,
    ...(deployment === undefined ? {} : { deployment: shownDeployment }),
  })
  return EXIT.done
}

function definitionParts(
  { terminal }: CliDeps,
  cluster: KnownCluster,
  { origin, notices = [] }: Omit<ClusterDetails, 'deployment'>,
): readonly string[] {
  const { definition } = cluster
  const fields = formatFields(terminal, [
    ['name', cluster.name],
    ['id', cluster.id],
    ['owner', cluster.owner],
    ['description', definition.description],
    ['deprecated', cluster.deprecation && formatDeprecation(cluster.deprecation)],
    ['copied from', origin && formatOrigin(origin)],
    ['version', String(cluster.version)],
    ['clouds', definition.clouds.map(({ name }) => name).join(', ')],
    ['ends', definition.endsAt && formatTime(definition.endsAt)],
    ['budget', definition.budget && formatBudget(definition.budget)],
    ['coordinator', cluster.coordinator],
    ['created', cluster.createdAt && formatTime(cluster.createdAt)],
    ['updated', cluster.updatedAt && formatTime(cluster.updatedAt)],
  ])
  const head = ['SERVICE', 'KIND', 'MACHINES', 'PORTS', 'DEPENDS ON', 'CONTEXT']
  const noticeText = formatContextNotices(notices).map(printable).join('\n')
  return [
    fields,
    formatTable(terminal, head, definition.services.map(rowOf)),
    ...(noticeText === '' ? [] : [noticeText]),
  ]
}

function rowOf(service: ClusterService): readonly string[] {
  const { name, kind, count = 1, min = 0, max, provides = [], dependsOn = [], context = '' } = service
  const machines = kind === 'scalable' ? `${min} to ${max ?? 'any'}` : String(count)
  const ports = provides.map((port) => `${port.name}:${port.port}`).join(', ')
  return [name, kind, machines, ports, dependsOn.join(', '), context]
}

function deploymentParts(deps: CliDeps, cluster: KnownCluster, deployment: Deployment): readonly string[] {
  const { terminal } = deps
  const { services } = cluster.definition
  const progress = deploymentProgress(deployment, cluster.definition)
  const isRunning = deployment.state === 'running'
  const serviceOf = ({ service }: Pick<MachineReport, 'service'>) =>
    isRunning ? services.find(({ name }) => name === service) : undefined
  const machines = deployment.clouds.flatMap((cloud) => cloud.machines.map((machine) => ({ cloud, machine })))
  const rows = machines.map(({ cloud, machine }) => [
    machineName(machine),
    cloud.name,
    formatState(machine, serviceOf(machine), deployment),
    timeAgo(deps, machine.since),
    machine.addresses.join(', '),
    machine.reason ?? '',
  ])
  // The public address is listed last.
  const logins = machines
    .filter(({ machine }) => serviceOf(machine)?.access === 'public' && machine.phase === 'joined')
    .flatMap(({ machine }) =>
      machine.addresses.slice(-1).map((address) => `ssh ${address}    # ${machineName(machine)}`),
    )
  const problems = deployment.clouds.flatMap((cloud) => formatProblems(deps, cloud))
  return [
    isRunning
      ? undefined
      : `This cluster's machines ${deployment.state === 'ended' ? 'have been terminated' : 'are being terminated'}.`,
    deployment.isPaused === true
      ? `The cluster is paused and launches no machines. To continue, run "muster cluster unpause ${cluster.name}".`
      : undefined,
    progressTable(terminal, progress),
    rows.length === 0
      ? undefined
      : formatTable(terminal, ['MACHINE', 'CLOUD', 'STATE', 'SINCE', 'ADDRESSES', 'NOTE'], rows),
    isRunning
      ? [
          ...neededMachines(deployment, services).map((needed) => neededText(needed, serviceOf(needed))),
          ...phaseLines(deployment),
        ].join('\n') || undefined
      : undefined,
    logins.join('\n') || undefined,
    problems.join('\n') || undefined,
  ].filter((part) => part !== undefined)
}

/** Explains the current size of an autoscaled service. */
function neededText({ service, count, why }: NeededMachines, defined: ClusterService | undefined): string {
  const machines = formatCount(count, 'machine')
  const head =
    defined?.vacuum === true
      ? `${service} is scaled to ${machines} (vacuum mode):`
      : `${service} is scaled to ${machines} based on its queue:`
  return [head, ...why.map((reason) => `  ${printable(reason)}`)].join('\n')
}

/** Lists the overflow clouds in use, with reasons. */
function phaseLines({ clouds }: Deployment): readonly string[] {
  return clouds.flatMap(({ name, phase }) =>
    phase === undefined ? [] : [`${name}: the cluster ${printable(formatPhase(phase))}`],
  )
}

/** Distinguishes a machine that is still draining from one that is fully drained. */
function formatState(machine: MachineReport, service: ClusterService | undefined, deployment: Deployment): string {
  const state = stateOfMachine(machine, service, deployment)
  return state === 'drained' ? (machine.maintenance ?? state) : state
}

function formatProblems(deps: CliDeps, { name, isOnline, seenAt, problem }: DeployedCloud): readonly string[] {
  const seen =
    seenAt === undefined
      ? 'has never reported'
      : `last reported ${timeAgo(deps, seenAt)}; its machines are shown in their last known state`
  const silence = isOnline ? [] : [`The agent for ${name} ${seen}.`]
  return [...silence, ...(problem === undefined ? [] : [`${name}: ${printable(problem)}`])]
}
