import { parseSignedDocument } from '@muster/clusters/definition/signed-document.ts'
import { isPastEndTime } from '@muster/clusters/deploy/end-time.ts'
import { isFailoverSettled } from '@muster/clusters/failover/failovers.ts'
import { DeployError } from '@muster/clusters/planning/deploy-error.ts'
import { effectiveState, type Revision } from '@muster/clusters/revisions/effective-state.ts'
import {
  isNewerAmendment,
  openAmendment,
  type VerifiedAmendment,
  verifyDeployment,
} from '@muster/clusters/revisions/verify-revision.ts'
import { OrderError } from '@muster/protocol/orders/order-error.ts'
import {
  type Authority,
  authorityUnder,
  mayDeploy,
  openTrustedDefinition,
} from '@muster/protocol/orders/signed-definition.ts'
import { isFailoverSigned } from '@muster/protocol/orders/signed-failover.ts'
import type { AgentExchange } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { type Failover, MAX_FAILOVERS } from '@muster/protocol/wire/clusters/deployments.ts'
import { latestKeyring } from '../../orders/keyring.ts'
import type { Parts } from '../../parts.ts'
import type { EnrolledCloud } from '../../store/clouds/clouds.ts'
import type { StoredDeployedCloud } from '../../store/clusters/deployed-clouds.ts'
import type { AmendmentPosition, StoredDeployment } from '../../store/clusters/deployments.ts'
import type { Transaction } from '../../store/store.ts'
import { logForCluster, stateWhen, updateDeployment } from './settle.ts'

/*
 * Two kinds of changes reach the coordinator through the agents: the owner's amendments (`--via`) and the agents' own
 * failovers. They are stored beside the revision that they change, until a client includes them in the next one. Every
 * agent of the cluster submits them, so most are repeats.
 */

/** A stored revision, opened. */
interface OpenedRevision extends Revision {
  /** Under the owner's latest keyring. */
  readonly authority: Authority
  readonly amendment: VerifiedAmendment | undefined
}

/** The changes to one cluster that an agent has submitted. */
interface Submitted {
  readonly amendments: readonly VerifiedAmendment[]
  readonly failovers: readonly Failover[]
}

/** Verifies and stores an agent's amendments and failovers. @returns the ids of the clusters that changed */
export async function storeAgentChanges(
  parts: Parts,
  tx: Transaction,
  { id: cloudId, agent }: EnrolledCloud,
  { amendments = [], failovers = [] }: Pick<AgentExchange, 'amendments' | 'failovers'>,
): Promise<readonly string[]> {
  const opened = amendments.flatMap((signed) => unlessInvalid(() => openAmendment(signed)) ?? [])
  const clusters = new Set([
    ...opened.map(({ content }) => content.cluster),
    ...failovers.map(({ cluster }) => cluster),
  ])
  const changed: string[] = []
  for (const clusterId of clusters) {
    const part = await tx.deployedClouds.find({ clusterId, cloudId })
    if (part?.peer !== agent.peer) continue
    const submitted = {
      amendments: opened.filter(({ content }) => content.cluster === clusterId),
      failovers: failovers.filter(({ cluster }) => cluster === clusterId).map(({ failover }) => failover),
    }
    if (await storeChanges(parts, tx, part, submitted)) changed.push(clusterId)
  }
  return changed
}

/** Whether a definition lists the agent that a failover names as its signer. */
export function isSignedByAgent({ clouds }: ClusterDefinition, { by }: Failover): boolean {
  return clouds.some(({ agents = [] }) => agents.some(({ peer }) => peer === by))
}

async function storeChanges(
  parts: Parts,
  tx: Transaction,
  part: StoredDeployedCloud,
  submitted: Submitted,
): Promise<boolean> {
  const before = await tx.deployments.find(part.clusterId)
  const signed = before === undefined || before.state === 'ended' ? undefined : await openRevision(tx, before)
  if (before === undefined || signed === undefined || signed.state.isEnding) return false
  let { amendment } = signed
  let { settled } = before
  const failovers = withFailovers(signed, before, submitted.failovers)
  for (const candidate of submitted.amendments) {
    const { revision, number } = candidate.content
    // An agent that is ahead of the store submits its amendment again along with its revision.
    if (revision > signed.revision || (revision === signed.revision && !isNewerAmendment(candidate, amendment)))
      continue
    const reason = whyDiscarded(signed, candidate, failovers)
    if (reason === undefined) amendment = candidate
    else if (isAfter({ revision, number }, settled)) {
      settled = { revision, number }
      await logForCluster(parts, tx, part, {
        text: `A change made with --via was discarded: ${reason}`,
        isProblem: true,
      })
    }
  }
  if (amendment === signed.amendment && failovers.length === before.failovers.length) {
    if (settled !== before.settled) await tx.deployments.update({ ...before, settled })
    return settled !== before.settled
  }
  const desired = unlessInvalid(() => effectiveState(signed, { amendment: amendment?.content, failovers }))
  if (desired === undefined) return false
  const now = parts.clock.now()
  await updateDeployment(tx, {
    ...before,
    ...stateWhen(desired.isEnding || isPastEndTime(signed.definition, now), before),
    changedAt: now,
    desired,
    amendment: amendment === undefined ? null : { number: amendment.content.number, signed: amendment.signed },
    failovers,
    settled,
  })
  return true
}

/** Undefined if the stored texts have been altered. */
async function openRevision(tx: Transaction, stored: StoredDeployment): Promise<OpenedRevision | undefined> {
  const texts = await tx.deployments.texts(stored.clusterId)
  const definition = texts && parseSignedDocument(texts.document)
  if (texts === undefined || definition === undefined) return undefined
  const keyring = await latestKeyring(tx, stored.ownerId)
  return unlessInvalid(() => {
    const signed = openTrustedDefinition(texts.definition)
    const { revision, state } = verifyDeployment(signed, texts.deployment)
    const amendment = stored.amendment === null ? undefined : openAmendment(stored.amendment.signed)
    const newer = keyring !== undefined && keyring.version >= signed.authority.keyring.version ? keyring : undefined
    return { revision, definition, state, authority: authorityUnder(signed, newer), amendment }
  })
}

/** The stored failovers, followed by those of the submitted ones that are new and valid. */
function withFailovers(
  { definition, state }: Revision,
  { clusterId, failovers }: StoredDeployment,
  submitted: readonly Failover[],
): readonly Failover[] {
  const all = [...failovers]
  for (const failover of submitted) {
    const isKnown =
      all.some(({ signature }) => signature === failover.signature) || isFailoverSettled(state.machines, failover)
    if (isKnown || all.length >= MAX_FAILOVERS || !isSignedByAgent(definition, failover)) continue
    if (isFailoverSigned(clusterId, failover)) all.push(failover)
  }
  return all
}

function whyDiscarded(
  signed: OpenedRevision,
  { content, by }: VerifiedAmendment,
  failovers: readonly Failover[],
): string | undefined {
  if (content.revision !== signed.revision) return 'the cluster was also changed through the coordinator'
  const remedy = 'Deploy the cluster again, because its agents may still be following the change.'
  if (!mayDeploy(signed.authority, by)) return `the browser or CLI that made the change has been removed. ${remedy}`
  try {
    effectiveState(signed, { amendment: content, failovers })
    return undefined
  } catch (error) {
    if (error instanceof DeployError) return error.message
    throw error
  }
}

function isAfter({ revision, number }: AmendmentPosition, other: AmendmentPosition | null): boolean {
  return other === null || revision > other.revision || (revision === other.revision && number > other.number)
}

function unlessInvalid<T>(open: () => T): T | undefined {
  try {
    return open()
  } catch (error) {
    if (error instanceof OrderError || error instanceof DeployError) return undefined
    throw error
  }
}
