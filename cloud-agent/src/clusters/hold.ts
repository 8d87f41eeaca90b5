import { isOneMachine } from '@muster/clusters/failover/one-machine.ts'
import type { Price } from '@muster/protocol/wire/clouds.ts'
import { machinesHere } from '../deployments/cluster-wish.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import type { BudgetWatch } from './budget-watch.ts'
import type { Handovers } from './handovers.ts'

/** What may keep machines back. */
export interface HoldSources {
  readonly budgets: Pick<BudgetWatch, 'refusalOf'>
  readonly handovers: Pick<Handovers, 'whyHeld'>
}

/**
 * Why a cluster gets no more machines of a service, by its owner's own wish or since one is elsewhere; undefined when
 * they may be started. A budget never keeps fixed services back: workers would lose their queue.
 */
export function whyHeld(
  deployment: Deployment,
  name: string,
  price: Price | undefined,
  { budgets, handovers }: HoldSources,
): string | undefined {
  if (deployment.isPaused) return 'the cluster is paused'
  const elsewhere = handovers.whyHeld(deployment, name)
  if (elsewhere !== undefined) return elsewhere
  const service = deployment.definition.services.find((one) => one.name === name)
  // Its place may still be there for a moment after it was handed over.
  if (service !== undefined && isOneMachine(service) && machinesHere(deployment, name)?.count === 0) {
    return 'another cloud has it now'
  }
  return service?.kind === 'scalable' ? budgets.refusalOf(deployment, price) : undefined
}
