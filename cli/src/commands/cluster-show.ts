import { phaseWords } from '@muster/clusters/autoscaler/cloud-phase.ts'
import { describeBudget } from '@muster/clusters/costs/budget.ts'
import { copyDefinition } from '@muster/clusters/definition/copy-definition.ts'
import { machineName } from '@muster/clusters/definition/slots.ts'
import { findDeployment } from '@muster/clusters/deploy/deploy-cluster.ts'
import { deploymentProgress, stateOfMachine } from '@muster/clusters/status/deployment-progress.ts'
import { neededMachines } from '@muster/clusters/status/needed-machines.ts'
import { contextNotices } from '@muster/contexts/market/context-notices.ts'
import { contextNoticeWords, deprecationWords } from '@muster/contexts/market/notice-words.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { countWords } from '@muster/protocol/format/count.ts'
import { timeWords } from '@muster/protocol/format/time.ts'
import type { Cluster, ClusterService } from '@muster/protocol/wire/clusters.ts'
import type { Origin } from '@muster/protocol/wire/contexts.ts'
import type { DeployedCloud, Deployment, MachineReport, NeededMachines } from '@muster/protocol/wire/deployments.ts'
import type { ContextNotice } from '@muster/protocol/wire/market.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { timeAgo } from '../age.ts'
import { addVia, type Via, withAgent } from '../agents/with-agent.ts'
import { findCluster } from '../cluster.ts'
import type { CommandHost } from '../command-host.ts'
import { progressTable } from '../deployment-tables.ts'
import { originWords, readOrigin } from '../origin.ts'
import { openServer } from '../server.ts'
import { formatFields, formatTable } from '../table.ts'
import type { CliWorld } from '../world.ts'

/** `muster cluster show` */
export function addClusterShow(parent: Command, host: CommandHost): void {
  const command = addVia(parent.command('show'))
    .description('show the definition of a cluster, and its machines on your clouds')
    .argument('<cluster>', 'name or id')
  command.action((wanted: string, { via }: { readonly via?: Via }) =>
    host.run(command, (world) => show(world, wanted, via)),
  )
}

async function show(world: CliWorld, wanted: string, via: Via | undefined): Promise<ExitCode> {
  if (via !== undefined) {
    const {
      deployment,
      amendment: _amendment,
      ...cluster
    } = await withAgent(world, wanted, via, async ({ view }) => view)
    return tell(world, cluster, deployment)
  }
  const api = await openServer(world)
  const cluster = await findCluster(world, api, wanted)
  const { signal } = world
  const origin = await readOrigin(world, api.clusters, cluster)
  const notices = await contextNotices(api, copyDefinition(cluster), { signal })
  // Of somebody else's cluster the definition alone is shared.
  const deployment = cluster.owner === undefined ? await findDeployment(api, cluster.id, { signal }) : undefined
  return tell(world, cluster, deployment, { origin, notices })
}

/** What only the coordinator knows. */
interface MarketNews {
  readonly origin?: Origin | undefined
  readonly notices?: readonly ContextNotice[]
}

/** A cluster; cloud agents do not know when it was made. */
type KnownCluster = Omit<Cluster, 'createdAt' | 'updatedAt'> & Partial<Cluster>

function tell(
  world: CliWorld,
  cluster: KnownCluster,
  deployment: Deployment | undefined,
  news: MarketNews = {},
): ExitCode {
  const parts = [
    ...definitionParts(world, cluster, news),
    ...(deployment ? deploymentParts(world, cluster, deployment) : []),
  ]
  world.terminal.print(parts.join('\n\n'))
  const { parcel: _parcel, ...told } = deployment ?? {}
  world.terminal.printJson({ cluster, ...news, ...(deployment === undefined ? {} : { deployment: told }) })
  return EXIT.done
}

function definitionParts(
  { terminal }: CliWorld,
  cluster: KnownCluster,
  { origin, notices = [] }: MarketNews,
): readonly string[] {
  const { definition } = cluster
  const fields = formatFields(terminal, [
    ['name', cluster.name],
    ['id', cluster.id],
    ['owner', cluster.owner],
    ['description', definition.description],
    ['deprecated', cluster.deprecation && deprecationWords(cluster.deprecation)],
    ['copied from', origin && originWords(origin)],
    ['version', String(cluster.version)],
    ['clouds', definition.clouds.map(({ name }) => name).join(', ')],
    ['ends', definition.endsAt && timeWords(definition.endsAt)],
    ['budget', definition.budget && describeBudget(definition.budget)],
    ['coordinator', cluster.coordinator],
    ['created', cluster.createdAt && timeWords(cluster.createdAt)],
    ['updated', cluster.updatedAt && timeWords(cluster.updatedAt)],
  ])
  const head = ['SERVICE', 'KIND', 'MACHINES', 'PORTS', 'NEEDS', 'CONTEXT']
  const told = contextNoticeWords(notices).map(printable).join('\n')
  return [fields, formatTable(terminal, head, definition.services.map(rowOf)), ...(told === '' ? [] : [told])]
}

function rowOf(service: ClusterService): readonly string[] {
  const { name, kind, count = 1, min = 0, max, provides = [], dependsOn = [], context = '' } = service
  const machines = kind === 'scalable' ? `${min} to ${max ?? 'any'}` : String(count)
  const ports = provides.map((port) => `${port.name}:${port.port}`).join(', ')
  return [name, kind, machines, ports, dependsOn.join(', '), context]
}

function deploymentParts(world: CliWorld, cluster: KnownCluster, deployment: Deployment): readonly string[] {
  const { terminal } = world
  const { services } = cluster.definition
  const progress = deploymentProgress(deployment, cluster.definition)
  const isRunning = deployment.state === 'running'
  const serviceOf = ({ service }: Pick<MachineReport, 'service'>) =>
    isRunning ? services.find(({ name }) => name === service) : undefined
  const machines = deployment.clouds.flatMap((cloud) => cloud.machines.map((machine) => ({ cloud, machine })))
  const rows = machines.map(({ cloud, machine }) => [
    machineName(machine),
    cloud.name,
    stateWords(machine, serviceOf(machine), deployment),
    timeAgo(world, machine.since),
    machine.addresses.join(', '),
    machine.reason ?? '',
  ])
  // Addresses that are reached from outside come last.
  const logins = machines
    .filter(({ machine }) => serviceOf(machine)?.access === 'public' && machine.phase === 'joined')
    .flatMap(({ machine }) =>
      machine.addresses.slice(-1).map((address) => `ssh ${address}    # ${machineName(machine)}`),
    )
  const troubles = deployment.clouds.flatMap((cloud) => troubleOf(world, cloud))
  return [
    isRunning
      ? undefined
      : `The machines of this cluster ${deployment.state === 'ended' ? 'have ended' : 'are ending'}.`,
    deployment.isPaused === true
      ? `No machine is started: the cluster is paused. End it with "muster cluster unpause ${cluster.name}".`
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
    troubles.join('\n') || undefined,
  ].filter((part) => part !== undefined)
}

/** Why a service that scales by itself has as many machines as it has, and not more. */
function neededText({ service, count, why }: NeededMachines, defined: ClusterService | undefined): string {
  const machines = countWords(count, 'machine')
  const head =
    defined?.vacuum === true
      ? `Without a queue, ${service} gets ${machines}:`
      : `For its queue, ${service} gets ${machines}:`
  return [head, ...why.map((reason) => `  ${printable(reason)}`)].join('\n')
}

/** Which clouds are used besides that of the head, and why. */
function phaseLines({ clouds }: Deployment): readonly string[] {
  return clouds.flatMap(({ name, phase }) =>
    phase === undefined ? [] : [`${name}: the cluster ${printable(phaseWords(phase))}`],
  )
}

/** A drained machine may still have work. */
function stateWords(machine: MachineReport, service: ClusterService | undefined, deployment: Deployment): string {
  const state = stateOfMachine(machine, service, deployment)
  return state === 'drained' ? (machine.maintenance ?? state) : state
}

function troubleOf(world: CliWorld, { name, isOnline, seenAt, trouble }: DeployedCloud): readonly string[] {
  const seen =
    seenAt === undefined
      ? 'has never reported'
      : `last reported ${timeAgo(world, seenAt)}; its machines are shown as they were`
  const silence = isOnline ? [] : [`The agent of ${name} ${seen}.`]
  return [...silence, ...(trouble === undefined ? [] : [`${name}: ${printable(trouble)}`])]
}
