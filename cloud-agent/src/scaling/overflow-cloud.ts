import { FIRST_PHASE, isOverflowCloud, machinesInPhase } from '@muster/clusters/definition/cloud-phase.ts'
import type { CloudPhase } from '@muster/protocol/wire/clusters/scaling.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import type { KnownTargets } from './scaling-targets.ts'

/**
 * The phase of this cloud if it is an overflow cloud, which a cluster opens only while its other clouds are full.
 * Otherwise undefined.
 *
 * @param known - the head's latest targets
 */
export function phaseHere(deployment: Deployment, known: KnownTargets | undefined): CloudPhase | undefined {
  if (deployment.isEnding || !isOverflowCloud(deployment, deployment.cloud)) return undefined
  return known?.phase ?? FIRST_PHASE
}

/**
 * Adjusts the fixed services in a deployment to this overflow cloud's phase, so that they run only while it is in use.
 */
export function deploymentInPhase(deployment: Deployment, known: KnownTargets | undefined): Deployment {
  const phase = phaseHere(deployment, known)
  if (phase === undefined) return deployment
  const { machines, definition, cloud } = deployment
  return { ...deployment, machines: machinesInPhase(machines, definition.services, cloud, phase) }
}
