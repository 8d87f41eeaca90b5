import type { PeerRequest, PeerResponse } from '@muster/protocol/wire/clusters/peer-agents.ts'
import { machinesHere } from '../deployments/desired-state.ts'
import { amendmentNumberOf } from '../deployments/effective-deployment.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import { type AgentState, recordsOf } from '../lifecycle/agent-state.ts'
import { mayHaveOrphans } from './singleton-capacity.ts'

/**
 * Reports to a peer agent whether a singleton has permanently left this cloud. The result depends only on persisted
 * data (the deployment and the state), so it stays true after a crash.
 */
export function departureStatus(
  deployment: Deployment,
  { service, revision, amendment, generation = 0 }: Extract<PeerRequest, { readonly type: 'left' }>,
  state: Pick<AgentState, 'records' | 'orphans'>,
): Extract<PeerResponse, { readonly type: 'left' }> {
  const { cluster } = deployment
  const hasSameRevision = deployment.revision === revision && amendmentNumberOf(deployment) >= amendment
  const isUpToDate = deployment.revision > revision || hasSameRevision
  // Do not confirm the departure while there is a later failover that the caller does not know about.
  const hasUnknownFailover = deployment.failovers.some(
    (item) => item.service === service && item.generation > generation,
  )
  // The departure cannot be confirmed before the first poll of the cloud, or while a previous agent's machines exist.
  const hasOrphans = mayHaveOrphans(state, cluster)
  const hasRecord = recordsOf(state, cluster).some(({ slot }) => slot.service === service)
  const isDesired = (machinesHere(deployment, service)?.count ?? 0) > 0
  return {
    type: 'left',
    isFollowed: isUpToDate,
    isLeft: isUpToDate && !isDesired && !hasRecord && !hasUnknownFailover && !hasOrphans,
  }
}
