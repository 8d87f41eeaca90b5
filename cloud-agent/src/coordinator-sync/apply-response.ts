import { openAmendment } from '@muster/clusters/revisions/verify-revision.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import type { AgentExchangeResponse } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { CloudOwner } from '../access/cloud-owner.ts'
import type { OwnerKeyrings } from '../access/owner-keyrings.ts'
import type { SignedUsers } from '../access/signed-users.ts'
import type { Deployments } from '../deployments/deployments.ts'
import { amendmentNumberOf } from '../deployments/effective-deployment.ts'
import type { EventLog } from '../events/event-log.ts'
import { recordsOf } from '../lifecycle/agent-state.ts'
import type { Reconciler } from '../reconciler/reconciler.ts'

/** The components that a coordinator response updates. */
export interface ResponseTargets {
  readonly deployments: Pick<Deployments, 'accept' | 'all' | 'amend' | 'failover' | 'forget'>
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
 * Applies a coordinator response: ownership, access lists, deployments, changes to them, and terminated clusters.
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
  for (const signed of response.amendments ?? []) isApplied = applyAmendment(signed, targets) && isApplied
  for (const { cluster, failover } of response.failovers ?? [])
    isApplied = deployments.failover(cluster, failover) && isApplied
  for (const cluster of response.ended) {
    // Forgetting a cluster deletes its backups and leaks any machines, so the coordinator's message alone is not enough.
    const isOver =
      deployments.all().get(cluster)?.isTerminating !== false && recordsOf(reconciler.state(), cluster).length === 0
    isApplied &&= isOver
    if (isOver) deployments.forget(cluster)
  }
  keyrings.prune(new Set([...deployments.all().values()].map(({ owner }) => owner)))
  return isApplied
}

/** Applies a `--via` change that another agent received. @returns whether it, or a newer change, is in effect */
function applyAmendment(signed: string, { deployments, log }: ResponseTargets): boolean {
  try {
    const verified = openAmendment(signed)
    const { cluster, revision, number } = verified.content
    deployments.amend(verified)
    const current = deployments.all().get(cluster)
    if (current !== undefined && (current.revision > revision || amendmentNumberOf(current) >= number)) return true
    log.error({ cluster, revision }, 'rejected a --via change that the coordinator relayed')
  } catch (error) {
    if (!(error instanceof CodedError)) throw error
    log.error({ error }, 'rejected a --via change that the coordinator relayed')
  }
  return false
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
