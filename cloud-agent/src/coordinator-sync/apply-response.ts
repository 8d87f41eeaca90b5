import { digestText } from '@muster/contexts/context/digest.ts'
import type { AgentExchangeResponse } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { OwnerKeyrings } from '../access/owner-keyrings.ts'
import type { SignedUsers } from '../access/signed-users.ts'
import type { Deployments } from '../deployments/deployments.ts'
import type { EventLog } from '../events/event-log.ts'
import { recordsOf } from '../lifecycle/agent-state.ts'
import type { Reconciler } from '../reconciler/reconciler.ts'
import type { VolumeController } from '../volumes/volume-controller.ts'

/** The rejection of a cluster's latest deployment. */
export interface DeploymentRejection {
  readonly text: string
  /** Digest of the rejected request. */
  readonly digest: string
  /** When it was last verified, in epoch milliseconds. */
  readonly at: number
}

/** Interval at which an unchanged, rejected deployment is verified again. */
const RETRY_INTERVAL_MS = 30_000
/** How long the rejection of a cluster that was never accepted is kept after its last delivery. */
const REJECTION_RETENTION_MS = 3_600_000

/** The components that a coordinator response updates. */
export interface ResponseTargets {
  readonly deployments: Pick<Deployments, 'accept' | 'all' | 'forget'>
  readonly reconciler: Pick<Reconciler, 'state'>
  readonly events: Pick<EventLog, 'add'>
  readonly keyrings: Pick<OwnerKeyrings, 'apply' | 'prune'>
  readonly signedUsers: Pick<SignedUsers, 'apply'> | undefined
  readonly volumes: Pick<VolumeController, 'reports'>
  /** By cluster ID. */
  readonly deploymentRejections: Map<string, DeploymentRejection>
  readonly log: Log
  now(): number
}

/**
 * Applies a coordinator response: keyrings, access lists, deployments, and terminated clusters.
 *
 * @returns false if the next request should be delayed, because it would fail in the same way
 */
export async function applyResponse(response: AgentExchangeResponse, targets: ResponseTargets): Promise<boolean> {
  const { deployments, reconciler, keyrings, signedUsers } = targets
  keyrings.apply(response.keyrings ?? [])
  let isApplied = signedUsers?.apply(response.access) ?? true
  // A guest can provoke these rejections, so they must not delay the next request, which carries the owner's changes.
  await acceptDeployments(response, targets)
  for (const cluster of response.ended) {
    // Forgetting a cluster leaks any machines, so the coordinator's message alone is not enough.
    const isOver =
      deployments.all().get(cluster)?.isTerminating !== false && recordsOf(reconciler.state(), cluster).length === 0
    isApplied &&= isOver
    if (isOver) deployments.forget(cluster)
  }
  const owners = [...deployments.all().values()].map(({ owner }) => owner)
  // Without its keyring, the next deployment in an account's name would be trusted with its volumes.
  keyrings.prune(new Set([...owners, ...targets.volumes.reports().map(({ account }) => account)]))
  return isApplied
}

/** The coordinator includes a rejected deployment in every response, so it is verified again only now and then. */
async function acceptDeployments(response: AgentExchangeResponse, targets: ResponseTargets): Promise<void> {
  const { deployments, events, deploymentRejections, now } = targets
  const hasNewTrust = (response.access ?? response.keyrings) !== undefined
  for (const request of response.deployments) {
    const { cluster } = request
    const digest = digestText(JSON.stringify(request))
    const earlier = deploymentRejections.get(cluster)
    if (earlier?.digest === digest && !hasNewTrust && now() - earlier.at < RETRY_INTERVAL_MS) continue
    const rejection = await deployments.accept(request)
    deploymentRejections.delete(cluster)
    if (rejection === undefined) continue
    const text = `Revision ${request.revision} was rejected: ${rejection.message}`
    deploymentRejections.set(cluster, { text, digest, at: now() })
    if (earlier?.text !== text) events.add({ cluster, at: isoTime(now()), text, isProblem: true })
  }
  for (const [cluster, { at }] of deploymentRejections) {
    if (!deployments.all().has(cluster) && now() - at > REJECTION_RETENTION_MS) deploymentRejections.delete(cluster)
  }
}
