import { FIRST_PHASE, isSpareCloud, machinesInPhase } from '@muster/clusters/autoscaler/cloud-phase.ts'
import type { CloudPhase } from '@muster/protocol/wire/scaling.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import type { KnownTargets } from './scaling-targets.ts'

/** Whether a cluster uses this cloud; undefined where that is no question. @param known - what its head has said last */
export function phaseHere(deployment: Deployment, known: KnownTargets | undefined): CloudPhase | undefined {
  if (deployment.isEnding || !isSpareCloud(deployment, deployment.cloud)) return undefined
  return known?.phase ?? FIRST_PHASE
}

/** The deployment with the fixed services that this cloud has in its phase. */
export function deploymentInPhase(deployment: Deployment, known: KnownTargets | undefined): Deployment {
  const phase = phaseHere(deployment, known)
  if (phase === undefined) return deployment
  const { machines, definition, cloud } = deployment
  return { ...deployment, machines: machinesInPhase(machines, definition.services, cloud, phase) }
}
