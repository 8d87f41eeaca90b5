import type { ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Deployment, MachineReport } from '@muster/protocol/wire/clusters/deployments.ts'
import { formatBudget } from '../costs/budget.ts'
import { isSelfScaling, queueOwner, scalableServices, serviceForJob } from '../definition/scalable-services.ts'
import { nameMachines } from '../definition/slots.ts'
import { deploymentProgress, type MachineState, stateOfMachine } from './deployment-progress.ts'
import { neededMachines } from './desired-counts.ts'

/** Explains a service's machine count to users. */
export interface ServiceExplanation {
  readonly service: string
  readonly desired: number
  /** Excludes machines that are unreachable or failing their probe. */
  readonly ready: number
  /** Machines whose launch is blocked; see `obstacles`. */
  readonly waiting: number
  readonly starting: number
  readonly leaving: number
  /** The reasons for the desired count, and which machines are draining or unhealthy. */
  readonly why: readonly string[]
  /** What prevents more machines; empty if no more are needed. */
  readonly obstacles: readonly string[]
  /** What the owner can do to change the count. */
  readonly ways: readonly string[]
}

/** Explains the machine counts of a running cluster, based on its agents' latest reports. */
export function explainCluster(definition: ClusterDefinition, deployment: Deployment): readonly ServiceExplanation[] {
  const progress = deploymentProgress(deployment, definition).services
  return definition.services.map((service) => {
    const own = progress.filter((one) => one.service === service.name)
    const sum = (key: 'desired' | MachineState) => own.reduce((total, one) => total + one[key], 0)
    const desired = sum('desired')
    const hasStarted = own.some((one) => one.ready + one.waiting + one.starting + one.updating + one.failed > 0)
    const needed = desired > 0 && !hasStarted ? dependenciesOf(service) : []
    const obstacles = [...obstaclesOf(service, definition, deployment), ...needed]
    const notWorking = withReason(service, deployment, (one) => stateOfMachine(one, service, deployment) === 'ready')
    const draining = withReason(service, deployment, ({ phase }) => phase === 'draining')
    return {
      service: service.name,
      desired,
      ready: sum('ready') - notWorking.length,
      waiting: sum('waiting'),
      starting: sum('starting') + sum('updating'),
      leaving: sum('leaving'),
      why: [
        ...explainDesired(service, definition, deployment, desired),
        ...byReason('Not working', notWorking),
        ...byReason('Leaving', draining),
      ],
      obstacles,
      ways: suggestionsFor(service, definition, deployment, { desired, obstacles }),
    }
  })
}

function explainDesired(
  { name, kind, count = 1, vacuum }: ClusterService,
  { services }: ClusterDefinition,
  deployment: Deployment,
  desired: number,
): readonly string[] {
  if (kind === 'singleton') return [`The definition specifies ${count} for the whole cluster.`]
  if (kind === 'per-cloud') {
    const phases = deployment.clouds.flatMap(({ name: cloud, phase }) =>
      phase === undefined ? [] : [formatPhase(cloud, phase.why)],
    )
    return [`The definition specifies ${count} for each cloud in use.`, ...phases]
  }
  const reasons = neededMachines(deployment, services).find(({ service }) => service === name)?.why ?? []
  if (vacuum === true) return reasons.length === 0 ? ['No cloud has reported yet.'] : reasons
  const owner = queueOwner(services)
  if (owner === undefined) return [`You requested ${desired}.`]
  const [need] = reasons
  const { destination } = deployment
  return [
    need === undefined ? `The queue of ${owner.name} has not been read yet.` : sentence(need),
    ...(destination === undefined ? [] : [`You moved the workers to ${destination}, so new ones launch there first.`]),
  ]
}

/** The machines of a service that match a filter and for which their agent reports a reason. */
function withReason({ name }: ClusterService, { clouds }: Deployment, isChosen: (machine: MachineReport) => boolean) {
  return clouds.flatMap(({ name: cloud, machines }) =>
    machines
      .filter(isChosen)
      .flatMap(({ service, slot, reason }) =>
        service === name && reason !== undefined ? { service, cloud, slot, reason } : [],
      ),
  )
}

/** Formats one sentence per distinct reason. */
function byReason(heading: string, machines: ReturnType<typeof withReason>): readonly string[] {
  return Array.from(
    Map.groupBy(machines, ({ reason }) => reason),
    ([reason, alike]) => `${heading}: ${nameMachines(alike)} (${reason}).`,
  )
}

function obstaclesOf(
  { name, vacuum }: ClusterService,
  { services }: ClusterDefinition,
  deployment: Deployment,
): readonly string[] {
  const reasons = neededMachines(deployment, services).find(({ service }) => service === name)?.why ?? []
  const reported = vacuum === true ? [] : reasons.slice(1)
  const waiting = deployment.clouds.flatMap(({ name: cloud, machines }) =>
    machines.flatMap(({ service, phase, reason }) =>
      service === name && phase === 'pending' && reason !== undefined ? [`${cloud}: ${reason}`] : [],
    ),
  )
  const silent = deployment.clouds.flatMap(({ name: cloud, isOnline }) =>
    isOnline ? [] : [`${cloud}: its agent is not responding`],
  )
  return [...new Set([...reported, ...waiting, ...silent])]
}

/** Explains that a service starts only once its dependencies are ready. */
function dependenciesOf({ dependsOn = [] }: ClusterService): readonly string[] {
  if (dependsOn.length === 0) return []
  return [`it starts when ${dependsOn.join(' and ')} ${dependsOn.length === 1 ? 'is' : 'are'} ready`]
}

function suggestionsFor(
  service: ClusterService,
  { services, clouds, budget }: ClusterDefinition,
  deployment: Deployment,
  { desired, obstacles }: Pick<ServiceExplanation, 'desired' | 'obstacles'>,
): readonly string[] {
  const { name, kind, min = 0, max = Number.POSITIVE_INFINITY, vacuum } = service
  const full = clouds.filter(({ name: cloud, max: maxCount = Number.POSITIVE_INFINITY }) => {
    const machines = deployment.clouds.find((one) => one.name === cloud)?.machines ?? []
    // Machines that are being removed will free their capacity anyway.
    const staying = machines.filter(({ phase }) => phase !== 'draining' && phase !== 'deleting')
    return maxCount > 0 && staying.length >= maxCount
  })
  const isSpent = budget !== undefined && obstacles.some((one) => one.includes(formatBudget(budget)))
  const left = deployment.leaving ?? []
  const blocked = [
    ...(deployment.isPaused === true ? ['Resume the cluster.'] : []),
    ...(isSpent ? ['Raise the budget in the definition, and deploy it.'] : []),
    ...left.map((cloud) => `Use the cloud ${cloud} again.`),
    ...full.map((cloud) => `Raise max of the cloud ${cloud.name} (currently ${cloud.max}) in the definition.`),
  ]
  if (kind !== 'scalable') {
    return [...(obstacles.length === 0 ? [] : blocked), 'Change its count in the definition, and deploy it.']
  }
  const bounds = [
    ...(desired >= max ? [`Raise max of ${name} (currently ${max}) in the definition.`] : []),
    ...(min > 0 && desired <= min ? [`Lower min of ${name} (currently ${min}) to run fewer.`] : []),
    ...(name === serviceForJob(scalableServices(services), 1)?.name ? minimumSuggestions(clouds, desired) : []),
  ]
  if (!isSelfScaling(services)) return [...blocked, ...bounds, 'Scale the service to another count.']
  const isFree = blocked.length + bounds.length === 0
  const jobs =
    vacuum === true
      ? 'The service scales up when its machines find more work.'
      : 'The service scales up when more jobs are pending.'
  const more = obstacles.length === 0 ? jobs : 'Add a cloud with free capacity.'
  return [...blocked, ...bounds, ...(isFree ? [more] : [])]
}

function minimumSuggestions(clouds: ClusterDefinition['clouds'], desired: number): readonly string[] {
  const withMinimum = clouds.filter(({ min = 0 }) => min > 0)
  if (desired > withMinimum.reduce((sum, { min = 0 }) => sum + min, 0)) return []
  return withMinimum.map(({ name, min }) => `Lower min of the cloud ${name} (currently ${min}) to run fewer.`)
}

/** Prefixes a reason with the cloud's name, unless it already contains it. */
function formatPhase(cloud: string, why: string): string {
  return why.includes(`${cloud}:`) ? sentence(why) : `${cloud}: ${why}.`
}

function sentence(message: string): string {
  return `${message.slice(0, 1).toUpperCase()}${message.slice(1)}${message.endsWith('.') ? '' : '.'}`
}
