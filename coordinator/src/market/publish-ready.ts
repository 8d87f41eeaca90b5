import { createHash } from 'node:crypto'
import type { ReadyEntry, ReadyTexts } from '@muster/clusters/definition/ready-entries.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import { isCluster } from '@muster/protocol/wire/market.ts'
import { compareVersions } from '@muster/protocol/wire/version.ts'
import { accessOf } from '../access.ts'
import { inspectBody } from '../contexts/body.ts'
import type { Parts } from '../parts.ts'
import { requireRoom } from '../storage-quota.ts'
import { PUBLISHER_ID } from '../store/accounts.ts'
import type { Transaction } from '../store/store.ts'
import { indexEntry } from './publish.ts'

/** Setting that says what was published last: version of the program, and digest of the texts. */
const LAST = 'ready-entries'
const LICENSE = 'Apache-2.0'
const GONE = 'It does not come with Muster any more.'
/** More than there ever are. */
const ALL = { limit: 1000 }
/** These clusters have no members: nobody signs for them. PeerId of a key of zeros. */
const NO_SIGNER = '12D3KooW9pNAk8aiBuGVQtWRdbkLmo5qVL3e2h5UxbN2Nz9ttwiw'

/** What publishing needs. */
type Deps = Pick<Parts, 'store' | 'clock' | 'ids'>

/** An entry in the store, which may be older than its text. */
interface Stored {
  readonly id: string
  readonly version: number
}

/**
 * Puts what comes with Muster into the market: a text that has changed since the last release as a new version, others not at all.
 * What operators have decided about an entry stays. Safe while other coordinators do the same; an older one leaves everything as it is.
 *
 * @param release - version of this program
 * @returns whether there was something to do
 * @throws {ApiError} storage-full
 */
export async function publishReady(deps: Deps, texts: ReadyTexts, release: string): Promise<boolean> {
  const digest = createHash('sha256').update(JSON.stringify(texts)).digest('hex')
  if (!isDue(await deps.store.read.settings.get(LAST), release, digest)) return false
  // Loaded when it is needed: nothing else here reads definitions from files.
  const { readReadyEntries } = await import('@muster/clusters/definition/ready-entries.ts')
  const entries = readReadyEntries(texts)
  requireRoom(deps, JSON.stringify(entries).length)
  return await deps.store.write(async (tx) => {
    if (!isDue(await tx.settings.get(LAST), release, digest)) return false
    await tx.accounts.addPublisher(deps.clock.now())
    // Of those that are published together, the last one comes first in the market.
    for (const entry of entries.toReversed()) await publishEntry(deps, tx, entry)
    await deprecateGone(tx, entries)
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
  const { name, summary, description, tags } = entry
  const { id, version } =
    content.kind === 'context'
      ? await storeContext(deps, tx, entry, content.text)
      : await storeCluster(deps, tx, name, content.definition)
  const isNew = (await tx.market.find(id)) === undefined
  const now = deps.clock.now()
  const words = { name, summary, description, tags, license: LICENSE }
  await tx.market.publish({ id, ownerId: PUBLISHER_ID, ...words, sizeBytes: 0 }, version, now)
  if (isNew) await tx.marketOpinions.mark(id, now)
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
  const cluster = { id, ownerId: PUBLISHER_ID, name, coordinator: NO_SIGNER, version, createdAt: now, updatedAt: now }
  if (known === undefined) await tx.clusters.insert(cluster)
  else await tx.clusters.update(cluster, known.version)
  await tx.clusters.define({ clusterId: id, version, token: '', content, createdAt: now })
  return { id, version }
}

/** Says so of what an earlier release had; it can still be used. Also of hidden entries: operators may show them again. */
async function deprecateGone(tx: Transaction, entries: readonly ReadyEntry[]): Promise<void> {
  const own = accessOf(PUBLISHER_ID)
  const stored = [...(await tx.contexts.list(own, {}, ALL)), ...(await tx.clusters.list(own, {}, ALL))]
  for (const one of await tx.market.byIds(stored.map(({ id }) => id))) {
    const kind = isCluster(one) ? 'cluster' : 'context'
    const isThere = entries.some(({ name, content }) => name === one.name && content.kind === kind)
    if (isThere === (one.deprecation === null)) continue
    await tx.market.setDeprecation(one.id, isThere ? undefined : { reason: GONE })
  }
}
