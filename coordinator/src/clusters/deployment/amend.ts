import { machinesAfterFailovers } from '@muster/clusters/failover/failovers.ts'
import { machinesAfterAmendment } from '@muster/clusters/operations/replacements.ts'
import { DeployError } from '@muster/clusters/planning/deploy-error.ts'
import { decodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { knowsClient } from '@muster/protocol/orders/keyring.ts'
import { readStatement, type Statement } from '@muster/protocol/orders/statement.ts'
import type { Keyring } from '@muster/protocol/wire/accounts/keyring.ts'
import { Amendment } from '@muster/protocol/wire/clusters/cluster-orders.ts'
import { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { latestKeyring } from '../../orders/keyring.ts'
import type { Parts } from '../../parts.ts'
import type { EnrolledCloud } from '../../store/clouds/clouds.ts'
import type { SettledAmendment, StoredDeployment } from '../../store/clusters/deployments.ts'
import type { Transaction } from '../../store/store.ts'
import { wireTime } from '../../wire-time.ts'
import { pausedSince, reviseDeployment } from './change.ts'
import type { FailoversByCluster } from './failover.ts'
import { undeployCluster } from './undeploy.ts'

/** The state against which an amendment is validated. */
interface AmendmentFacts {
  /** The running deployment. */
  readonly before: StoredDeployment
  /** The deployed definition. */
  readonly definition: ClusterDefinition
  readonly last: SettledAmendment | undefined
  readonly keyring: Keyring | undefined
  readonly now: number
}

/**
 * `known`: another agent already submitted this amendment or a newer one. `void`: it is discarded, and the reason is
 * logged.
 */
type Verdict =
  | { readonly type: 'known' }
  | { readonly type: 'end' }
  | { readonly type: 'machines'; readonly desired: StoredDeployment }
  /** @param isFollowed - agents are applying it, and will until a newer revision exists */
  | { readonly type: 'void'; readonly reason: string; readonly isFollowed: boolean }

/**
 * Turns a change that the owner made with `--via` into the next revision, or logs why it was discarded. Every agent of
 * the cluster submits the amendment; repeats are ignored.
 */
export async function applyAmendment(
  parts: Parts,
  tx: Transaction,
  { id: cloudId, agent }: EnrolledCloud,
  signed: string,
  failovers: FailoversByCluster,
): Promise<void> {
  const order = readAmendment(signed)
  const clusterId = order?.value.cluster ?? ''
  const cluster = await tx.clusters.byId(clusterId)
  const stored = await tx.deployments.find(clusterId)
  const part = await tx.deployedClouds.find({ clusterId, cloudId })
  const definition = decodeJson(ClusterDefinition, (await tx.deployments.order(clusterId))?.document)
  if (order === undefined || cluster === undefined || definition === undefined) return
  if (stored?.state !== 'running' || part?.peer !== agent.peer) return
  // The state that the owner saw when making the change.
  const before = {
    ...stored,
    machines: machinesAfterFailovers({ ...stored, definition }, failovers.get(clusterId) ?? []),
  }
  // A new revision needs the key that the agents trust.
  if (parts.meshes?.identity.peer !== cluster.coordinator) return
  const verdict = judgeAmendment(order, {
    before,
    definition,
    last: await tx.deployments.amended(clusterId),
    keyring: await latestKeyring(tx, cluster.ownerId),
    now: parts.clock.now(),
  })
  if (verdict.type === 'known') return
  let revision: number | null = null
  if (verdict.type === 'end') await undeployCluster(parts, tx, cluster, [])
  else if (verdict.type === 'machines') revision = await reviseDeployment(parts, tx, cluster, verdict.desired)
  else {
    const text = `A change made with --via was discarded: ${verdict.reason}`
    const at = wireTime(parts.clock.now())
    await tx.clusterLog.append(clusterId, [{ cloud: part.name, at, text, isProblem: true }])
    if (verdict.isFollowed) await reviseDeployment(parts, tx, cluster, before)
  }
  const { revision: base, number } = order.value
  await tx.deployments.setAmended(clusterId, { base, number, revision })
}

function judgeAmendment({ by, value }: Statement<Amendment>, facts: AmendmentFacts): Verdict {
  const { revision: base, number, change } = value
  const { before, definition, last, keyring } = facts
  if (last !== undefined && (base < last.base || (base === last.base && number <= last.number)))
    return { type: 'known' }
  // A later amendment to the same revision replaces the result of the earlier one.
  const isFollowed = base === before.revision || (base === last?.base && last.revision === before.revision)
  const refuse = (reason: string): Verdict => ({ type: 'void', reason, isFollowed })
  if (!isFollowed) return refuse('the cluster was also changed through the coordinator')
  if (!knowsClient(keyring, by)) return refuse('the browser or CLI that made the change has been removed')
  if (change.type === 'end') return { type: 'end' }
  try {
    const taken = base === before.revision ? 0 : last?.number
    const machines = machinesAfterAmendment({ ...before, definition }, value, taken)
    const pausedAt = pausedSince(before, change.isPaused, facts.now)
    const { drained, leaving, destination = null } = change
    const course = leaving === undefined ? {} : { leaving, destination }
    return { type: 'machines', desired: { ...before, machines, drained, pausedAt, ...course } }
  } catch (error) {
    if (error instanceof DeployError) return refuse(error.message)
    throw error
  }
}

/** Returns undefined if the signature is invalid. Agents verify it too. */
function readAmendment(signed: string): Statement<Amendment> | undefined {
  try {
    return readStatement('amendment', Amendment, decodeBase64url(signed))
  } catch (error) {
    if (error instanceof CodedError) return undefined
    throw error
  }
}
