import { createHash } from 'node:crypto'
import type { ReadyEntry, ReadyTexts } from '@muster/clusters/sharing/ready-entries.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { isCluster } from '@muster/protocol/wire/contexts/market.ts'
import { compareVersions } from '@muster/protocol/wire/releases/version.ts'
import { accessOf } from '../access.ts'
import { inspectBody } from '../contexts/body.ts'
import type { Parts } from '../parts.ts'
import { requireDiskSpace } from '../storage-quota.ts'
import { PUBLISHER_ID } from '../store/accounts/accounts.ts'
import type { Transaction } from '../store/store.ts'
import { indexEntry } from './publish.ts'

/** Key of the setting that records the last published release and the digest of its texts. */
const LAST = 'ready-entries'
const LICENSE = 'Apache-2.0'
/** A page size larger than the number of built-in entries. */
const ALL = { limit: 1000 }
/** Placeholder key for built-in definitions, which never have members: the PeerId of an all-zero key. */
const NO_COORDINATOR = '12D3KooW9pNAk8aiBuGVQtWRdbkLmo5qVL3e2h5UxbN2Nz9ttwiw'

/** The dependencies of publishing. */
type Deps = Pick<Parts, 'store' | 'clock' | 'ids'>

/** The id and version of a stored entry. */
interface Stored {
  readonly id: string
  readonly version: number
}

/**
 * Publishes the built-in contexts and definitions to the market. Only changed texts get a new version, and moderation
 * decisions are preserved. It is safe to run on several coordinators at once; an older release changes nothing.
 *
 * @param release - version of this program
 * @returns whether anything was published
 * @throws {ApiError} storage-full
 */
export async function publishBuiltIn(deps: Deps, texts: ReadyTexts, release: string): Promise<boolean> {
  const digest = createHash('sha256').update(JSON.stringify(texts)).digest('hex')
  if (!isDue(await deps.store.read.settings.get(LAST), release, digest)) return false
  // Loaded lazily: nothing else in the coordinator parses definition files.
  const { readReadyEntries } = await import('@muster/clusters/sharing/ready-entries.ts')
  const entries = readReadyEntries(texts)
  requireDiskSpace(deps, JSON.stringify(entries).length)
  return await deps.store.write(async (tx) => {
    if (!isDue(await tx.settings.get(LAST), release, digest)) return false
    await tx.accounts.addPublisher(deps.clock.now())
    // Entries published together are listed in reverse order.
    for (const entry of entries.toReversed()) await publishEntry(deps, tx, entry)
    await demoteRemovedEntries(tx, entries)
    await tx.settings.set(LAST, `${release} ${digest}`)
    return true
  })
}

function isDue(last: string | undefined, release: string, digest: string): boolean {
  const [lastRelease, lastDigest] = last?.split(' ') ?? []
  if (lastRelease === undefined) return true
  const order = compareVersions(release, lastRelease)
  return order > 0 || (order === 0 && digest !== lastDigest)
}

async function publishEntry(deps: Deps, tx: Transaction, { content, ...entry }: ReadyEntry): Promise<void> {
  const { id, version } =
    content.kind === 'context'
      ? await storeContext(deps, tx, entry, content.text)
      : await storeCluster(deps, tx, entry.name, content.definition)
  const isNew = (await tx.market.find(id)) === undefined
  const now = deps.clock.now()
  const texts = { ...entry, license: LICENSE }
  await tx.market.publish({ id, ownerId: PUBLISHER_ID, ...texts, sizeBytes: 0 }, version, now)
  if (isNew) await tx.marketFeedback.setOfficial(id, now)
  await indexEntry(tx, id)
}

async function storeContext(
  { clock, ids }: Deps,
  tx: Transaction,
  { name, summary }: Pick<ReadyEntry, 'name' | 'summary'>,
  text: string,
): Promise<Stored> {
  const [known] = await tx.contexts.list(accessOf(PUBLISHER_ID), { name }, { limit: 1 })
  const facts = inspectBody('plain', text)
  if (known?.latest.digest === facts.digest) return { id: known.id, version: known.latest.version }
  const now = clock.now()
  const version = (known?.latest.version ?? 0) + 1
  const latest = { version, format: 'plain', note: '', ...facts, createdAt: now } as const
  const changed = { description: summary, latest, revision: (known?.revision ?? 0) + 1, updatedAt: now }
  if (known === undefined) {
    const id = ids('ctx')
    await tx.contexts.insert({ id, ownerId: PUBLISHER_ID, name, createdAt: now, ...changed })
    await tx.versions.insert(id, latest, text)
    return { id, version }
  }
  await tx.contexts.update({ ...known, ...changed }, known.revision)
  await tx.versions.insert(known.id, latest, text)
  return { id: known.id, version }
}

async function storeCluster(
  { clock, ids }: Deps,
  tx: Transaction,
  name: string,
  content: ClusterDefinition,
): Promise<Stored> {
  const [known] = await tx.clusters.list(accessOf(PUBLISHER_ID), { name }, { limit: 1 })
  const latest = known === undefined ? undefined : await tx.clusters.latestDefinition(known.id)
  if (latest !== undefined && JSON.stringify(latest.content) === JSON.stringify(content)) {
    return { id: latest.clusterId, version: latest.version }
  }
  const now = clock.now()
  const id = known?.id ?? ids('clu')
  const version = (known?.version ?? 0) + 1
  const cluster = {
    id,
    ownerId: PUBLISHER_ID,
    name,
    coordinator: NO_COORDINATOR,
    version,
    createdAt: now,
    updatedAt: now,
  }
  if (known === undefined) await tx.clusters.insert(cluster)
  else await tx.clusters.update(cluster, known.version)
  await tx.clusters.define({ clusterId: id, version, content, createdAt: now })
  return { id, version }
}

/** Removes the official status of entries that only earlier releases included. They remain usable. */
async function demoteRemovedEntries(tx: Transaction, entries: readonly ReadyEntry[]): Promise<void> {
  const own = accessOf(PUBLISHER_ID)
  const stored = [...(await tx.contexts.list(own, {}, ALL)), ...(await tx.clusters.list(own, {}, ALL))]
  for (const one of await tx.market.byIds(stored.map(({ id }) => id))) {
    const kind = isCluster(one) ? 'cluster' : 'context'
    const isThere = entries.some(({ name, content }) => name === one.name && content.kind === kind)
    if (!isThere) await tx.marketFeedback.setOfficial(one.id, null)
  }
}
