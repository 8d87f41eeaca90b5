import { formatBudget } from '@muster/clusters/costs/budget.ts'
import { formatPhase } from '@muster/clusters/definition/cloud-phase.ts'
import { formatEnd } from '@muster/clusters/operations/data-loss.ts'
import { volumesOfCluster, volumeTable } from '@muster/clusters/operations/volumes.ts'
import { neededMachines } from '@muster/clusters/status/desired-counts.ts'
import { findLogins, formatLogin } from '@muster/clusters/status/logins.ts'
import { networkStatus } from '@muster/clusters/status/network-status.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { formatTime } from '@muster/protocol/format/time.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { ClusterStatus } from '@muster/protocol/wire/clusters/cluster-status.ts'
import type { Cluster, ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Deployment, NeededMachines } from '@muster/protocol/wire/clusters/deployments.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import type { ClusterDetails } from '../../clusters/cluster-control.ts'
import { openCluster } from '../../clusters/cluster-control.ts'
import { countsTable, MACHINE_HEAD, machineRow, statusText } from '../../clusters/format-status.ts'
import { watchOverview } from '../../clusters/watch-overview.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { formatFields, formatTable } from '../../terminal/table.ts'

/** `muster cluster show` */
export function addClusterShow(parent: Command, host: CommandHost): void {
  const command = parent
    .command('show')
    .description("Show a cluster's definition, machines and status")
    .argument('<cluster>', 'Cluster name or ID')
    .option('-w, --watch', 'Show health, jobs, costs and machines live, until Ctrl-C')
  command.action((reference: string, { watch }: { readonly watch?: boolean }) =>
    host.run(command, async (deps) =>
      watch ? watchOverview(deps, await openCluster(deps, reference)) : show(deps, reference),
    ),
  )
}

async function show(deps: CliDeps, reference: string): Promise<ExitCode> {
  const { cluster: saved, describe } = await openCluster(deps, reference)
  const { deployed, deleteDataAtEnd, deployment, status, user } = await describe()
  const cluster = { ...saved, ...deployed }
  const pending = `Version ${saved.version} is saved but not deployed. To compare them, run "muster cluster diff ${saved.name}@${cluster.version} ${saved.name}".`
  const isEndKnown = deployment?.state === 'running' && deleteDataAtEnd !== undefined
  const outcome = isEndKnown ? `. ${formatEnd(cluster.definition, deleteDataAtEnd)}` : ''
  const parts = [
    ...definitionParts(deps, cluster, outcome),
    ...(saved.version > cluster.version ? [pending] : []),
    ...(status ? statusParts(deps, cluster, status, { deployment, user }) : []),
  ]
  deps.terminal.print(parts.join('\n\n'))
  const { status: _status, ...shownDeployment } = { status, ...deployment }
  deps.terminal.printJson({
    cluster,
    savedVersion: saved.version,
    status,
    ...(deployment === undefined ? {} : { deployment: shownDeployment }),
  })
  return EXIT.done
}

/** @param endOutcome - text to append to the end time */
function definitionParts({ terminal }: CliDeps, cluster: Cluster, endOutcome: string): readonly string[] {
  const { definition } = cluster
  const fields = formatFields(terminal, [
    ['name', cluster.name],
    ['id', cluster.id],
    ['owner', cluster.owner],
    ['description', definition.description],
    ['version', String(cluster.version)],
    ['clouds', definition.clouds.map(({ name }) => name).join(', ')],
    ['ends', definition.endsAt && `${formatTime(definition.endsAt)}${endOutcome}`],
    ['budget', definition.budget && formatBudget(definition.budget)],
    ['coordinator', cluster.coordinator],
    ['created', cluster.createdAt && formatTime(cluster.createdAt)],
    ['updated', cluster.updatedAt && formatTime(cluster.updatedAt)],
  ])
  const head = ['SERVICE', 'KIND', 'MACHINES', 'PORTS', 'DEPENDS ON', 'CONTEXT']
  return [fields, formatTable(terminal, head, definition.services.map(rowOf))]
}

function rowOf(service: ClusterService): readonly string[] {
  const { name, kind, count = 1, min = 0, max, provides = [], dependsOn = [], context = '' } = service
  const machines = kind === 'scalable' ? `${min} to ${max ?? 'any'}` : String(count)
  const ports = provides.map((port) => `${port.name}:${port.port}`).join(', ')
  return [name, kind, machines, ports, dependsOn.join(', '), context]
}

/** The status comes last, where the eye is when the output ends. */
function statusParts(
  deps: CliDeps,
  { owner, name, definition: { services } }: Cluster,
  status: ClusterStatus,
  { deployment, user }: Pick<ClusterDetails, 'deployment' | 'user'>,
): readonly string[] {
  const { terminal } = deps
  const { machines } = status
  const serviceOf = ({ service }: { readonly service: string }) => services.find((one) => one.name === service)
  const isRunning = deployment?.state === 'running'
  const logins = (deployment === undefined ? [] : findLogins({ services }, deployment))
    .filter(({ isPublic }) => isPublic)
    .map((machine) => `${formatLogin(machine, user)}    # ${machine.name}`)
  const scaling = isRunning
    ? [
        ...neededMachines(deployment, services).map((needed) => neededText(needed, serviceOf(needed))),
        ...phaseLines(deployment),
      ]
    : []
  const volumes = volumesOfCluster(deployment ?? { clouds: [] })
  const rows = machines.map((machine) => machineRow(deps, machine))
  return [
    status.services.length === 0 ? '' : countsTable(terminal, status),
    rows.length === 0 ? '' : formatTable(terminal, MACHINE_HEAD, rows),
    volumes.length === 0 ? '' : formatTable(terminal, ...volumeTable(volumes)),
    scaling.join('\n'),
    isRunning ? networkLine(referenceOf({ owner, name }), services, deployment) : '',
    logins.map(printable).join('\n'),
    statusText(deps, referenceOf({ owner, name }), status),
  ].filter((part) => part !== '')
}

/** Mentions the worst network problem, if there is one. */
function networkLine(cluster: string, services: ClusterService[], deployment: Deployment): string {
  const [worst, ...others] = networkStatus({ services }, deployment).problems
  if (worst === undefined) return ''
  const more = others.length === 0 ? '' : ` (and ${formatCount(others.length, 'more problem')})`
  return `network: ${printable(worst.reason)}${more}. See "muster cluster network ${cluster}".`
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
