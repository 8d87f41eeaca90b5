import type { ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters.ts'
import type { Deployment, MachineReport } from '@muster/protocol/wire/deployments.ts'
import { isSelfScaling, queueOwner, scalableServices, serviceForJob } from '../autoscaler/scalable-services.ts'
import { describeBudget } from '../costs/budget.ts'
import { nameMachines } from '../definition/slots.ts'
import { deploymentProgress, type MachineState, stateOfMachine } from './deployment-progress.ts'
import { neededMachines } from './needed-machines.ts'

/** Why a service has as many machines as it has, for people. */
export interface ServiceExplanation {
  readonly service: string
  readonly wanted: number
  /** Without those that do not answer, or fail their probe. */
  readonly ready: number
  /** Not asked for yet: see the obstacles. */
  readonly waiting: number
  readonly starting: number
  readonly leaving: number
  /** What has led to the wanted number, and which machines drain or do not work. */
  readonly why: readonly string[]
  /** What is in the way of more; empty when no more are needed. */
  readonly obstacles: readonly string[]
  /** What the owner can do for another number. */
  readonly ways: readonly string[]
}

/** Explains the machines of a running cluster from what its agents have told last. */
export function explainCluster(definition: ClusterDefinition, deployment: Deployment): readonly ServiceExplanation[] {
  const progress = deploymentProgress(deployment, definition).services
  return definition.services.map((service) => {
    const own = progress.filter((one) => one.service === service.name)
    const sum = (key: 'wanted' | MachineState) => own.reduce((total, one) => total + one[key], 0)
    const wanted = sum('wanted')
    const isBegun = own.some((one) => one.ready + one.waiting + one.starting + one.updating + one.failed > 0)
    const needed = wanted > 0 && !isBegun ? dependenciesOf(service) : []
    const obstacles = [...obstaclesOf(service, definition, deployment), ...needed]
    const notWorking = withReason(service, deployment, (one) => stateOfMachine(one, service, deployment) === 'ready')
    const draining = withReason(service, deployment, ({ phase }) => phase === 'draining')
    return {
      service: service.name,
      wanted,
      ready: sum('ready') - notWorking.length,
      waiting: sum('waiting'),
      starting: sum('starting') + sum('updating'),
      leaving: sum('leaving'),
      why: [
        ...whyWanted(service, definition, deployment, wanted),
        ...byReason('Not working', notWorking),
        ...byReason('Leaving', draining),
      ],
      obstacles,
      ways: waysOf(service, definition, deployment, { wanted, obstacles }),
    }
  })
}

function whyWanted(
  { name, kind, count = 1, vacuum }: ClusterService,
  { services }: ClusterDefinition,
  deployment: Deployment,
  wanted: number,
): readonly string[] {
  if (kind === 'singleton') return [`The definition says ${count} in the whole cluster.`]
  if (kind === 'per-cloud') {
    const phases = deployment.clouds.flatMap(({ name: cloud, phase }) =>
      phase === undefined ? [] : [phaseWords(cloud, phase.why)],
    )
    return [`The definition says ${count} in each cloud that is used.`, ...phases]
  }
  const reasons = neededMachines(deployment, services).find(({ service }) => service === name)?.why ?? []
  if (vacuum === true) return reasons.length === 0 ? ['No cloud has reported yet.'] : reasons
  const owner = queueOwner(services)
  if (owner === undefined) return [`You have asked for ${wanted}.`]
  const [need] = reasons
  const { destination } = deployment
  return [
    need === undefined ? `The queue of ${owner.name} has not been read yet.` : sentence(need),
    ...(destination === undefined
      ? []
      : [`You have moved the workers to ${destination}, so new ones start there first.`]),
  ]
}

/** The chosen machines of a service of which their agent gives a reason. */
function withReason({ name }: ClusterService, { clouds }: Deployment, isChosen: (machine: MachineReport) => boolean) {
  return clouds.flatMap(({ name: cloud, machines }) =>
    machines
      .filter(isChosen)
      .flatMap(({ service, slot, reason }) =>
        service === name && reason !== undefined ? { service, cloud, slot, reason } : [],
      ),
  )
}

/** One sentence for each reason. */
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
  const told = vacuum === true ? [] : reasons.slice(1)
  const waiting = deployment.clouds.flatMap(({ name: cloud, machines }) =>
    machines.flatMap(({ service, phase, reason }) =>
      service === name && phase === 'wanted' && reason !== undefined ? [`${cloud}: ${reason}`] : [],
    ),
  )
  const silent = deployment.clouds.flatMap(({ name: cloud, isOnline }) =>
    isOnline ? [] : [`${cloud}: its agent does not answer`],
  )
  return [...new Set([...told, ...waiting, ...silent])]
}

/** Nothing of a service is started before all that it needs works. */
function dependenciesOf({ dependsOn = [] }: ClusterService): readonly string[] {
  if (dependsOn.length === 0) return []
  return [`it is started when ${dependsOn.join(' and ')} ${dependsOn.length === 1 ? 'works' : 'work'}`]
}

function waysOf(
  service: ClusterService,
  { services, clouds, budget }: ClusterDefinition,
  deployment: Deployment,
  { wanted, obstacles }: Pick<ServiceExplanation, 'wanted' | 'obstacles'>,
): readonly string[] {
  const { name, kind, min = 0, max = Number.POSITIVE_INFINITY, vacuum } = service
  const full = clouds.filter(({ name: cloud, max: most = Number.POSITIVE_INFINITY }) => {
    const machines = deployment.clouds.find((one) => one.name === cloud)?.machines ?? []
    // Those that leave make room by themselves.
    const staying = machines.filter(({ phase }) => phase !== 'draining' && phase !== 'deleting')
    return most > 0 && staying.length >= most
  })
  const isSpent = budget !== undefined && obstacles.some((one) => one.includes(describeBudget(budget)))
  const left = deployment.leaving ?? []
  const blocked = [
    ...(deployment.isPaused === true ? ['End the pause.'] : []),
    ...(isSpent ? ['Raise the budget in the definition, and deploy it.'] : []),
    ...left.map((cloud) => `Use the cloud ${cloud} again.`),
    ...full.map((cloud) => `Raise max of the cloud ${cloud.name}, now ${cloud.max}, in the definition.`),
  ]
  if (kind !== 'scalable') {
    return [...(obstacles.length === 0 ? [] : blocked), 'Change its count in the definition, and deploy it.']
  }
  const bounds = [
    ...(wanted >= max ? [`Raise max of ${name}, now ${max}, in the definition.`] : []),
    ...(min > 0 && wanted <= min ? [`Lower min of ${name}, now ${min}, to have fewer.`] : []),
    ...(name === serviceForJob(scalableServices(services), 1)?.name ? minimumWays(clouds, wanted) : []),
  ]
  if (!isSelfScaling(services)) return [...blocked, ...bounds, 'Ask for another number of machines.']
  const isFree = blocked.length + bounds.length === 0
  const jobs =
    vacuum === true ? 'More work for those that run brings more machines.' : 'More waiting jobs bring more machines.'
  const more = obstacles.length === 0 ? jobs : 'Add a cloud that has room.'
  return [...blocked, ...bounds, ...(isFree ? [more] : [])]
}

function minimumWays(clouds: ClusterDefinition['clouds'], wanted: number): readonly string[] {
  const keeping = clouds.filter(({ min = 0 }) => min > 0)
  if (wanted > keeping.reduce((sum, { min = 0 }) => sum + min, 0)) return []
  return keeping.map(({ name, min }) => `Lower min of the cloud ${name}, now ${min}, to have fewer.`)
}

/** Most reasons name their cloud themselves. */
function phaseWords(cloud: string, why: string): string {
  return why.includes(`${cloud}:`) ? sentence(why) : `${cloud}: ${why}.`
}

function sentence(words: string): string {
  return `${words.slice(0, 1).toUpperCase()}${words.slice(1)}${words.endsWith('.') ? '' : '.'}`
}
