import { currentMachines } from '@muster/clusters/failover/hand-overs.ts'
import { machinesAfter } from '@muster/clusters/operations/replacements.ts'
import { DeployError } from '@muster/clusters/planning/deploy-error.ts'
import { decodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { knowsClient } from '@muster/protocol/orders/keyring.ts'
import { readStatement, type Statement } from '@muster/protocol/orders/statement.ts'
import { Amendment } from '@muster/protocol/wire/cluster-orders.ts'
import { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import type { Keyring } from '@muster/protocol/wire/keyring.ts'
import { latestKeyring } from '../../orders/keyring.ts'
import type { Parts } from '../../parts.ts'
import type { EnrolledCloud } from '../../store/clouds.ts'
import type { SettledAmendment, StoredDeployment } from '../../store/deployments.ts'
import type { Transaction } from '../../store/store.ts'
import { wireTime } from '../../wire-time.ts'
import { pausedSince, reviseDeployment } from './change.ts'
import type { HandOversByCluster } from './hand-over.ts'
import { undeployCluster } from './undeploy.ts'

/** By what an amendment is judged. */
interface AmendmentFacts {
  /** Runs. */
  readonly before: StoredDeployment
  /** With which it was deployed. */
  readonly definition: ClusterDefinition
  readonly last: SettledAmendment | undefined
  readonly keyring: Keyring | undefined
  readonly now: number
}

/** `known` another agent has handed it in before, or a newer one · `void` is said to people, with the reason */
type Verdict =
  | { readonly type: 'known' }
  | { readonly type: 'end' }
  | { readonly type: 'machines'; readonly wished: StoredDeployment }
  /** @param isFollowed - agents follow it until there is a newer revision */
  | { readonly type: 'void'; readonly reason: string; readonly isFollowed: boolean }

/**
 * Makes what an owner has ordered at an agent the next revision, or says in the log of the cluster why it is void. Each agent
 * of the cluster hands it in; the second time, nothing happens.
 */
export async function takeAmendment(
  parts: Parts,
  tx: Transaction,
  { id: cloudId, agent }: EnrolledCloud,
  signed: string,
  failovers: HandOversByCluster,
): Promise<void> {
  const order = readAmendment(signed)
  const clusterId = order?.value.cluster ?? ''
  const cluster = await tx.clusters.byId(clusterId)
  const stored = await tx.deployments.find(clusterId)
  const part = await tx.deployedClouds.find({ clusterId, cloudId })
  const definition = decodeJson(ClusterDefinition, (await tx.deployments.order(clusterId))?.document)
  if (order === undefined || cluster === undefined || definition === undefined) return
  if (stored?.state !== 'running' || part?.peer !== agent.peer) return
  // What the owner has seen, when he changed it.
  const before = { ...stored, machines: currentMachines({ ...stored, definition }, failovers.get(clusterId) ?? []) }
  // Without the key that its agents trust, nothing of it can be changed here.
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
  else if (verdict.type === 'machines') revision = await reviseDeployment(parts, tx, cluster, verdict.wished)
  else {
    const text = `What was ordered without the coordinator is void: ${verdict.reason}`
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
  // A further order for the same revision replaces what has come of the one before.
  const isFollowed = base === before.revision || (base === last?.base && last.revision === before.revision)
  const refuse = (reason: string): Verdict => ({ type: 'void', reason, isFollowed })
  if (!isFollowed) return refuse('the cluster was changed here meanwhile')
  if (!knowsClient(keyring, by)) return refuse('the browser or command line that has ordered it was removed')
  if (change.type === 'end') return { type: 'end' }
  try {
    const taken = base === before.revision ? 0 : last?.number
    const machines = machinesAfter({ ...before, definition }, value, taken)
    const pausedAt = pausedSince(before, change.isPaused, facts.now)
    const { drained, leaving, destination = null } = change
    const course = leaving === undefined ? {} : { leaving, destination }
    return { type: 'machines', wished: { ...before, machines, drained, pausedAt, ...course } }
  } catch (error) {
    if (error instanceof DeployError) return refuse(error.message)
    throw error
  }
}

/** Undefined when nobody has signed it: agents check that too. */
function readAmendment(signed: string): Statement<Amendment> | undefined {
  try {
    return readStatement('amendment', Amendment, decodeBase64url(signed))
  } catch (error) {
    if (error instanceof CodedError) return undefined
    throw error
  }
}
