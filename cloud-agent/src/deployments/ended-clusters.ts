import { type Static, Type } from 'typebox'
import { defineEntries } from '../journal/entries.ts'
import type { Journal } from '../journal/journal.ts'
import type { Deployment } from './open-deployment.ts'

/*
 * A signed deployment stays valid forever. Once the agent has deleted a cluster, it must therefore remember that it did,
 * or the coordinator could replay an old deployment and start the machines again.
 */

const EndedCluster = Type.Object({
  cluster: Type.String(),
  /** The last revision, and when it was signed, in epoch milliseconds. */
  revision: Type.Integer(),
  signedAt: Type.Number(),
  /** Version of its last list of co-administrators. */
  accessVersion: Type.Optional(Type.Integer()),
})
type EndedCluster = Static<typeof EndedCluster>

/** One owner's deleted clusters, oldest first. `signedBefore` is the latest `signedAt` of those dropped from the list. */
const EndedClusters = Type.Object({ clusters: Type.Array(EndedCluster), signedBefore: Type.Number() })

const ENDED_CLUSTERS = defineEntries('ended clusters of', EndedClusters)
const MAX_CLUSTERS_PER_OWNER = 500

type Entries = Pick<Journal, 'getEntry' | 'setEntry'>

/** Records that a cluster was deleted here. @throws if the journal cannot be written */
export function recordEnded(journal: Entries, deployment: Deployment, accessVersion: number | undefined): void {
  const { owner, cluster, revision, signedAt } = deployment
  const { clusters, signedBefore } = read(journal, owner)
  const before = clusters.find((one) => one.cluster === cluster)
  const ended = {
    cluster,
    revision: Math.max(revision, before?.revision ?? 0),
    signedAt: Math.max(signedAt, before?.signedAt ?? 0),
    accessVersion: Math.max(accessVersion ?? 0, before?.accessVersion ?? 0),
  }
  const all = [...clusters.filter((one) => one !== before), ended]
  const dropped = all.slice(0, -MAX_CLUSTERS_PER_OWNER)
  ENDED_CLUSTERS.set(journal, owner, {
    clusters: all.slice(-MAX_CLUSTERS_PER_OWNER),
    signedBefore: Math.max(signedBefore, ...dropped.map((one) => one.signedAt)),
  })
}

/** What is known about a cluster that was deleted here. */
export function findEnded(journal: Entries, owner: string, cluster: string): EndedCluster | undefined {
  return read(journal, owner).clusters.find((one) => one.cluster === cluster)
}

/**
 * Whether a deployment was signed before its cluster was deleted here. The revision alone does not show that, because
 * numbers are used again after the coordinator is restored from a backup.
 *
 * @param isKnown - whether the agent is running this cluster
 */
export function predatesDeletion(journal: Entries, deployment: Deployment, isKnown: boolean): boolean {
  const { owner, cluster, revision, signedAt } = deployment
  const ended = findEnded(journal, owner, cluster)
  if (ended !== undefined) return revision <= ended.revision && signedAt <= ended.signedAt
  return !isKnown && signedAt <= read(journal, owner).signedBefore
}

function read(journal: Entries, owner: string): Static<typeof EndedClusters> {
  return ENDED_CLUSTERS.get(journal, owner) ?? { clusters: [], signedBefore: -1 }
}
