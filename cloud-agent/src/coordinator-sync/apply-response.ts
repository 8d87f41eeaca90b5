import type { AgentExchangeResponse } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { CloudOwner } from '../access/cloud-owner.ts'
import type { OwnerKeyrings } from '../access/owner-keyrings.ts'
import type { SignedUsers } from '../access/signed-users.ts'
import type { Deployments } from '../deployments/deployments.ts'
import type { EventLog } from '../events/event-log.ts'
import { recordsOf } from '../lifecycle/agent-state.ts'
import type { Reconciler } from '../reconciler/reconciler.ts'

/** The components that a coordinator response updates. */
export interface ResponseTargets {
  readonly deployments: Pick<Deployments, 'accept' | 'all' | 'forget'>
  readonly reconciler: Pick<Reconciler, 'state'>
  readonly events: Pick<EventLog, 'add'>
  readonly keyrings: Pick<OwnerKeyrings, 'apply' | 'prune' | 'adopt'>
  readonly signedUsers: Pick<SignedUsers, 'apply' | 'pendingTransfer'> | undefined
  readonly owner: Pick<CloudOwner, 'applyTransfer'>
  /** The rejection message for each cluster whose latest deployment was rejected, by cluster ID. */
  readonly deploymentRejections: Map<string, string>
  readonly log: Log
  now(): number
}

/**
 * Applies a coordinator response: ownership, access lists, deployments and terminated clusters.
 *
 * @returns whether all of it was applied
 */
export async function applyResponse(response: AgentExchangeResponse, targets: ResponseTargets): Promise<boolean> {
  const { deployments, reconciler, events, deploymentRejections, keyrings, signedUsers } = targets
  const isOwnerVerified = applyOwnership(response, targets)
  const isAccessListValid = signedUsers?.apply(response.access) ?? true
  let isApplied = isOwnerVerified && isAccessListValid
  for (const request of response.deployments) {
    const rejection = await deployments.accept(request)
    isApplied &&= rejection === undefined
    const text = rejection === undefined ? undefined : `Revision ${request.revision} was rejected: ${rejection.message}`
    if (text === undefined) deploymentRejections.delete(request.cluster)
    else if (deploymentRejections.get(request.cluster) !== text) {
      deploymentRejections.set(request.cluster, text)
      events.add({ cluster: request.cluster, at: isoTime(targets.now()), text, isProblem: true })
    }
  }
  for (const cluster of response.ended) {
    const hasRecords = recordsOf(reconciler.state(), cluster).length > 0
    // Keep the deployment while machines remain. Terminating machines requires a signed deployment, so they would
    // otherwise leak.
    isApplied &&= !hasRecords
    if (!hasRecords) deployments.forget(cluster)
  }
  keyrings.prune(new Set([...deployments.all().values()].map(({ owner }) => owner)))
  return isApplied
}

/** Applies newer keyrings and any ownership transfer. @returns false if the transfer could not be verified */
function applyOwnership(
  { newOwner, keyrings: newerKeyrings = [] }: AgentExchangeResponse,
  { keyrings, signedUsers, owner, log }: ResponseTargets,
): boolean {
  const applyTransfer = () =>
    newOwner === undefined || signedUsers === undefined || owner.applyTransfer(newOwner, { keyrings, signedUsers })
  // Try the transfer both before and after the keyring update, because the update may remove or add the client that
  // signed the transfer.
  const isTransferApplied = applyTransfer()
  keyrings.apply(newerKeyrings)
  if (isTransferApplied || applyTransfer()) return true
  log.error(
    {},
    'the coordinator reports an ownership transfer that cannot be verified; if the transfer is genuine, enroll this agent again',
  )
  return false
}
