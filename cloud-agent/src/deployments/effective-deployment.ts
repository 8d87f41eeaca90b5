import { applyFailovers, baseGenerationOfRevision } from '@muster/clusters/failover/failovers.ts'
import type { Failover } from '@muster/protocol/wire/clusters/deployments.ts'
import { amendDeployment, type VerifiedAmendment } from './amendment.ts'
import type { Deployment } from './open-deployment.ts'

/** Generation of the service's latest known failover, or 0 if there was none. */
export function lastFailoverGeneration({ failovers }: Pick<Deployment, 'failovers'>, service: string): number {
  const serviceFailovers = failovers.filter((item) => item.service === service)
  return Math.max(0, ...serviceFailovers.map(({ generation }) => generation))
}

/** Changes made to a deployment without the coordinator. */
export interface DeploymentChanges {
  readonly amendment: VerifiedAmendment | undefined
  readonly failovers: readonly Failover[]
}

/**
 * Returns the deployment in effect: the signed one with its failovers and amendment applied.
 *
 * @param signed - as signed by the coordinator
 * @throws {DeployError} count-refused - the definition does not allow the amendment
 */
export function effectiveDeployment(signed: Deployment, { amendment, failovers }: DeploymentChanges): Deployment {
  // Earlier failovers are applied before the amendment, because the owner already knew about them when replacing a lost
  // machine.
  const precedesAmendment = ({ generation }: Failover) => generation < baseGenerationOfRevision(signed.revision + 1)
  const failedOver = { ...signed, failovers, machines: applyFailovers(signed, failovers.filter(precedesAmendment)) }
  const amended = amendment === undefined ? failedOver : amendDeployment(failedOver, amendment)
  const later = failovers.filter((item) => !precedesAmendment(item))
  return later.length === 0 ? amended : { ...amended, machines: applyFailovers(amended, later) }
}
