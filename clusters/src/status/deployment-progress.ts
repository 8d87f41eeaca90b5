import type { ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters.ts'
import type { DeployedCloud, Deployment, MachineReport } from '@muster/protocol/wire/deployments.ts'
import { machinesInPhase } from '../autoscaler/cloud-phase.ts'

/**
 * `ready` it has joined and is configured · `waiting` something keeps it from being asked for · `starting` · `updating` it works,
 * and gets another context · `failed` its context could not be applied · `drained` it takes no work, and stays · `leaving`
 */
export type MachineState = 'ready' | 'waiting' | 'starting' | 'updating' | 'failed' | 'drained' | 'leaving'

/** Machines of one service in one cloud. */
export interface ServiceProgress extends Readonly<Record<MachineState, number>> {
  readonly service: string
  readonly cloud: string
  readonly wanted: number
}

/** How far a deployment is. */
export interface DeploymentProgress {
  /** Where machines are wanted or still there, in the order of the definition. */
  readonly services: readonly ServiceProgress[]
  /** Every agent with machines has heard of it, and all machines are as they shall be. */
  readonly isDone: boolean
  /** The same, but contexts have failed: nothing more happens by itself. */
  readonly isStuck: boolean
}

/** Counts the machines of a deployment. What an agent told before it heard of this deployment counts as it is. */
export function deploymentProgress(deployment: Deployment, { services }: ClusterDefinition): DeploymentProgress {
  const wantedIn = (service: string, { name, phase, needed = [] }: DeployedCloud) => {
    if (deployment.state !== 'running') return 0
    const own = deployment.machines.filter((one) => one.service === service && one.cloud === name)
    const [planned] = phase === undefined ? own : machinesInPhase(own, services, name, phase)
    return (needed.find((one) => one.service === service) ?? planned)?.count ?? 0
  }
  const reported = deployment.clouds.flatMap(({ machines }) => machines.map(({ service }) => service))
  const names = [...new Set([...services.map(({ name }) => name), ...reported])]
  const counts = names.flatMap((service) => {
    const defined = deployment.state === 'running' ? services.find(({ name }) => name === service) : undefined
    return deployment.clouds.map((cloud): ServiceProgress => {
      const own = cloud.machines.filter((machine) => machine.service === service)
      return { service, cloud: cloud.name, wanted: wantedIn(service, cloud), ...countStates(own, defined, deployment) }
    })
  })
  const shown = counts.filter(({ wanted, ready, waiting, starting, updating, failed, drained, leaving }) => {
    return wanted + ready + waiting + starting + updating + failed + drained + leaving > 0
  })
  const isFollowed = deployment.clouds
    .filter(({ name }) => shown.some(({ cloud }) => cloud === name))
    .every(({ revision }) => revision === deployment.revision)
  const isComplete = (one: ServiceProgress) => one.ready + one.failed + one.drained === one.wanted
  const isSettled =
    isFollowed && shown.every((one) => isComplete(one) && one.waiting + one.starting + one.updating + one.leaving === 0)
  const hasFailed = shown.some(({ failed }) => failed > 0)
  return { services: shown, isDone: isSettled && !hasFailed, isStuck: isSettled && hasFailed }
}

/** State of a machine, by what its agent tells. @param service - undefined when it is no longer wanted */
export function stateOfMachine(
  { phase, since, maintenance, context, reason }: MachineReport,
  service: ClusterService | undefined,
  { changedAt }: Pick<Deployment, 'changedAt'>,
): MachineState {
  if (phase === 'draining' || phase === 'deleting' || service === undefined) return 'leaving'
  // It gets no context until it works again.
  if (maintenance !== undefined) return 'drained'
  if (phase === 'wanted' && reason !== undefined) return 'waiting'
  if (phase !== 'joined') return 'starting'
  if (service.context === undefined) return 'ready'
  const wanted = service.context.replace(/^.*\//, '')
  const isWanted = context !== undefined && [context.name, `${context.name}@${context.version}`].includes(wanted)
  if (!isWanted || context.state === 'applying') {
    const hasWorked = context !== undefined && (!isWanted || Date.parse(since) < Date.parse(changedAt))
    return hasWorked ? 'updating' : 'starting'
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
