import type { AgentAnswer, AgentQuestion } from '@muster/protocol/wire/agent-questions.ts'
import { hasForeignMachines } from '../clusters/homeless.ts'
import { machinesHere } from '../deployments/cluster-wish.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import { type Ledger, placesOf } from '../places/ledger.ts'
import { numberOf } from './cluster-view.ts'

/**
 * Whether the one machine of a service has left this cloud for good. What that follows from is on disk, the deployment and the
 * ledger: so it stays true after a crash.
 */
export function whetherLeft(
  deployment: Deployment,
  { service, revision, amendment, generation = 0 }: Extract<AgentQuestion, { readonly type: 'left' }>,
  ledger: Pick<Ledger, 'places' | 'former'>,
): Extract<AgentAnswer, { readonly type: 'left' }> {
  const { cluster } = deployment
  const isSame = deployment.revision === revision && numberOf(deployment) >= amendment
  const isFollowed = deployment.revision > revision || isSame
  // Where it is now, the asker has to know too.
  const isGiven = deployment.handOvers.some((one) => one.service === service && one.generation > generation)
  // Before the first list, and with machines of an agent before this one, nobody knows.
  const hasOthers = hasForeignMachines(ledger, cluster)
  const isThere = placesOf(ledger, cluster).some(({ slot }) => slot.service === service)
  const isWanted = (machinesHere(deployment, service)?.count ?? 0) > 0
  return { type: 'left', isFollowed, isLeft: isFollowed && !isWanted && !isThere && !isGiven && !hasOthers }
}
