import { generationOfMove, withHandOvers } from '@muster/clusters/failover/hand-overs.ts'
import type { HandOver } from '@muster/protocol/wire/deployments.ts'
import { amendDeployment, type HeldAmendment } from './amendment.ts'
import type { Deployment } from './open-deployment.ts'

/** Generation of the last hand-over of a service that is known; 0 before the first. */
export function lastHandOver({ handOvers }: Pick<Deployment, 'handOvers'>, service: string): number {
  const own = handOvers.filter((one) => one.service === service)
  return Math.max(0, ...own.map(({ generation }) => generation))
}

/** What has changed a deployment without the coordinator. */
export interface DeploymentChanges {
  readonly amendment: HeldAmendment | undefined
  readonly handOvers: readonly HandOver[]
}

/**
 * The deployment as it is followed.
 *
 * @param signed - by the coordinator
 * @throws {DeployError} count-refused - its definition does not allow the amendment
 */
export function changedDeployment(signed: Deployment, { amendment, handOvers }: DeploymentChanges): Deployment {
  // When the owner has replaced a machine that was lost, he had seen where it was.
  const isBefore = ({ generation }: HandOver) => generation < generationOfMove(signed.revision + 1)
  const placed = { ...signed, handOvers, machines: withHandOvers(signed, handOvers.filter(isBefore)) }
  const amended = amendment === undefined ? placed : amendDeployment(placed, amendment)
  const later = handOvers.filter((one) => !isBefore(one))
  return later.length === 0 ? amended : { ...amended, machines: withHandOvers(amended, later) }
}
