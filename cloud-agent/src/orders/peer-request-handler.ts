import { openAmendment } from '@muster/clusters/revisions/verify-revision.ts'
import type { PeerRequest, PeerResponse } from '@muster/protocol/wire/clusters/peer-agents.ts'
import type { Deployments } from '../deployments/deployments.ts'
import { amendmentNumberOf } from '../deployments/effective-deployment.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import { departureStatus } from '../failover/departure-status.ts'
import type { CapacityVerdict } from '../failover/singleton-capacity.ts'
import type { AgentState } from '../lifecycle/agent-state.ts'
import { localCloudReport, localCosts, localEvents, type ViewSources } from './cluster-view.ts'

/** Dependencies of `handlePeerRequest`. */
export interface PeerHandlerDeps extends ViewSources {
  readonly deployments: Pick<Deployments, 'all' | 'authorityOf' | 'amend' | 'accept' | 'rawRequestOf' | 'failover'>
  state(): Pick<AgentState, 'records' | 'orphans'>
  /** Whether this cloud could accept a singleton that fails over from another cloud. */
  capacityFor(deployment: Deployment, service: string): CapacityVerdict
  /** Handles a signed console request for this cloud. Returns undefined if the request is malformed. */
  handleConsole(request: string, signal: AbortSignal): Promise<string | undefined>
}

/** Handles a request from a peer agent. The caller must already have authenticated the peer. */
export async function handlePeerRequest(
  deployment: Deployment,
  request: PeerRequest,
  deps: PeerHandlerDeps,
  signal: AbortSignal,
): Promise<PeerResponse> {
  const { cluster } = deployment
  const latestDeployment = () => deps.deployments.all().get(cluster) ?? deployment
  switch (request.type) {
    case 'report':
      return { type: 'report', cloud: localCloudReport(deployment, deps), amendment: amendmentNumberOf(deployment) }
    case 'events':
      return { type: 'events', events: localEvents(deployment, request.after, deps) }
    case 'costs':
      return { type: 'costs', days: localCosts(deployment, request.since, deps) }
    case 'console': {
      const response = await deps.handleConsole(request.request, signal)
      return { type: 'console', ...(response === undefined ? {} : { response }) }
    }
    case 'amendment': {
      const verified = openAmendment(request.signed)
      if (verified.content.cluster === cluster) deps.deployments.amend(verified)
      const { amendment, revision } = latestDeployment()
      return { type: 'amendment', isFollowed: amendment?.signed === verified.signed, revision }
    }
    case 'newest': {
      const deploymentRequest = deps.deployments.rawRequestOf(cluster)
      return { type: 'newest', ...(deploymentRequest === undefined ? {} : { order: deploymentRequest }) }
    }
    case 'left':
      return departureStatus(latestDeployment(), request, deps.state())
    case 'capacity': {
      const isFollowed = latestDeployment().revision >= request.revision
      const capacity = isFollowed ? deps.capacityFor(latestDeployment(), request.service) : 'none'
      return {
        type: 'capacity',
        isFollowed,
        hasCapacity: capacity === 'free',
        canPreempt: capacity === 'after-workers',
      }
    }
    case 'failover':
      return { type: 'failover', isFollowed: deps.deployments.failover(cluster, request.failover) }
    case 'deployment':
      if (request.order.cluster === cluster) await deps.deployments.accept(request.order, 'agent')
      return { type: 'deployment', revision: latestDeployment().revision }
  }
}
