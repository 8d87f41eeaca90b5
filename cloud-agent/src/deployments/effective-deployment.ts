import { effectiveState } from '@muster/clusters/revisions/effective-state.ts'
import { type Deployment, fieldsOf, stateOf } from './open-deployment.ts'

/** Generation of the service's latest known failover, or 0 if there was none. */
export function lastFailoverGeneration({ failovers }: Pick<Deployment, 'failovers'>, service: string): number {
  const serviceFailovers = failovers.filter((item) => item.service === service)
  return Math.max(0, ...serviceFailovers.map(({ generation }) => generation))
}

/** Number of the amendment in effect, or 0 if there is none. */
export function amendmentNumberOf({ amendment }: Deployment): number {
  return amendment?.content.number ?? 0
}

/** Changes made to a deployment since it was signed. */
export type DeploymentChanges = Pick<Deployment, 'amendment' | 'failovers'>

/**
 * Returns the deployment in effect: the signed one with its failovers and amendment applied.
 *
 * @throws {DeployError} count-refused - the definition does not allow the amendment
 */
export function effectiveDeployment(signed: Deployment, { amendment, failovers }: DeploymentChanges): Deployment {
  const state = effectiveState({ ...signed, state: stateOf(signed) }, { amendment: amendment?.content, failovers })
  return { ...signed, ...fieldsOf(state), amendment, failovers }
}
