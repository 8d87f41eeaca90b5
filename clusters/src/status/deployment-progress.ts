import type { ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeployedCloud, Deployment, MachineReport } from '@muster/protocol/wire/clusters/deployments.ts'
import { machinesInPhase } from '../definition/cloud-phase.ts'

/**
 * The user-facing state of a machine.
 *
 * - `ready`: joined and configured
 * - `waiting`: its launch is blocked
 * - `starting`: being created, booting or applying its first context
 * - `updating`: running, and receiving a different context
 * - `failed`: its context could not be applied
 * - `drained`: kept running, but accepts no work
 * - `leaving`: draining or being deleted
 */
export type MachineState = 'ready' | 'waiting' | 'starting' | 'updating' | 'failed' | 'drained' | 'leaving'

/** Machine counts by state, for one service in one cloud. */
export interface ServiceProgress extends Readonly<Record<MachineState, number>> {
  readonly service: string
  readonly cloud: string
  readonly desired: number
}

/** The rollout status of a deployment. */
export interface DeploymentProgress {
  /** One entry per service and cloud with desired or existing machines, in definition order. */
  readonly services: readonly ServiceProgress[]
  /** True if every agent with machines is on this revision and all machines are in their desired state. */
  readonly isDone: boolean
  /** True if the rollout has finished but some contexts failed to apply, so the owner has to intervene. */
  readonly isStuck: boolean
}

/** Counts a deployment's machines by state. Also counts the machines of agents that are still on an older revision. */
export function deploymentProgress(deployment: Deployment, { services }: ClusterDefinition): DeploymentProgress {
  const desiredIn = (service: string, { name, phase, needed = [] }: DeployedCloud) => {
    if (deployment.state !== 'running') return 0
    const plannedEntries = deployment.machines.filter((entry) => entry.service === service && entry.cloud === name)
    const [planned] = phase === undefined ? plannedEntries : machinesInPhase(plannedEntries, services, name, phase)
    return (needed.find((entry) => entry.service === service) ?? planned)?.count ?? 0
  }
  const reportedServices = deployment.clouds.flatMap(({ machines }) => machines.map(({ service }) => service))
  const names = [...new Set([...services.map(({ name }) => name), ...reportedServices])]
  const counts = names.flatMap((service) => {
    const definedService = deployment.state === 'running' ? services.find(({ name }) => name === service) : undefined
    return deployment.clouds.map((cloud): ServiceProgress => {
      const serviceMachines = cloud.machines.filter((machine) => machine.service === service)
      return {
        service,
        cloud: cloud.name,
        desired: desiredIn(service, cloud),
        ...countStates(serviceMachines, definedService, deployment),
      }
    })
  })
  const nonEmptyEntries = counts.filter(({ desired, ready, waiting, starting, updating, failed, drained, leaving }) => {
    return desired + ready + waiting + starting + updating + failed + drained + leaving > 0
  })
  const areAgentsUpToDate = deployment.clouds
    .filter(({ name }) => nonEmptyEntries.some(({ cloud }) => cloud === name))
    .every(({ revision }) => revision === deployment.revision)
  const isComplete = (entry: ServiceProgress) => entry.ready + entry.failed + entry.drained === entry.desired
  const isSettled =
    areAgentsUpToDate &&
    nonEmptyEntries.every(
      (entry) => isComplete(entry) && entry.waiting + entry.starting + entry.updating + entry.leaving === 0,
    )
  const hasFailed = nonEmptyEntries.some(({ failed }) => failed > 0)
  return { services: nonEmptyEntries, isDone: isSettled && !hasFailed, isStuck: isSettled && hasFailed }
}

/** Derives a machine's state from its agent's report. @param service - undefined if the service has been removed */
export function stateOfMachine(
  { phase, since, maintenance, context, reason }: MachineReport,
  service: ClusterService | undefined,
  { changedAt }: Pick<Deployment, 'changedAt'>,
): MachineState {
  if (phase === 'draining' || phase === 'deleting' || service === undefined) return 'leaving'
  // A drained machine receives no context until it is resumed.
  if (maintenance !== undefined) return 'drained'
  if (phase === 'pending' && reason !== undefined) return 'waiting'
  if (phase !== 'joined') return 'starting'
  if (service.context === undefined) return 'ready'
  const desired = service.context.replace(/^.*\//, '')
  const isCurrent = context !== undefined && [context.name, `${context.name}@${context.version}`].includes(desired)
  if (!isCurrent || context.state === 'applying') {
    const wasRunning = context !== undefined && (!isCurrent || Date.parse(since) < Date.parse(changedAt))
    return wasRunning ? 'updating' : 'starting'
  }
  return context.state === 'failed' ? 'failed' : 'ready'
}

function countStates(
  machines: readonly MachineReport[],
  service: ClusterService | undefined,
  deployment: Pick<Deployment, 'changedAt'>,
) {
  const counts = { ready: 0, waiting: 0, starting: 0, updating: 0, failed: 0, drained: 0, leaving: 0 }
  for (const machine of machines) counts[stateOfMachine(machine, service, deployment)] += 1
  return counts
}
