import type { IssuerJournal, MeshStorage, StoredDocuments } from '@muster/mesh/mesh.ts'
import { MeshError } from '@muster/mesh/mesh-error.ts'
import { StorageError } from '@muster/mesh/storage/storage-error.ts'
import { decodeRemembered, encodeRemembered, trimRemembered } from '@muster/mesh/storage/stored-files.ts'
import { openDefinition, type SignedDefinition } from '@muster/mesh/trust/definition.ts'
import { compactEntries, tokenTableOf } from '@muster/mesh/trust/join-token.ts'
import { type RevocationList, verifyRevocations } from '@muster/mesh/trust/revocation.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { StoredCluster } from '../../store/clusters/clusters.ts'
import type { Store } from '../../store/store.ts'

/** A journal with more entries than this is compacted when opened. */
const MIN_LINES_TO_COMPACT = 1000
/** How long expired tokens are retained, so that a clock that briefly ran ahead does not invalidate good ones. */
const KEEP_EXPIRED_MS = 24 * 60 * 60_000

/** The dependencies of one cluster's mesh storage. */
export interface MeshStorageDeps {
  readonly store: Store
  readonly clock: Pick<Clock, 'now'>
  /** The 32-byte secret seed of the coordinator's key. */
  readonly seed: Uint8Array
}

/**
 * Opens the coordinator's `MeshStorage` for a cluster, backed by the store instead of a folder. The coordinator needs
 * no join token or certificate, because the definition lists its key. Nothing is stored for a deleted cluster.
 *
 * @throws {MeshError} if the stored definition is damaged
 */
export async function openStoreMeshStorage(cluster: StoredCluster, parts: MeshStorageDeps): Promise<MeshStorage> {
  const { store, clock } = parts
  const { id } = cluster
  const definition = await readDefinition(store, cluster)
  const lists = await store.read.meshState.revocations(id)
  let documents: StoredDocuments = {
    certificate: undefined,
    definition: definition.token,
    revocations: lists.map(({ token }) => token),
  }
  const note = await store.read.meshState.note(id, 'remembered')
  let remembered = (note === undefined ? undefined : decodeRemembered(note)) ?? []
  return {
    folder: `store:${id}`,
    seed: async () => Uint8Array.from(parts.seed),
    documents: () => documents,
    async saveDocuments({ revocations }) {
      // Definitions are already in the store before any node receives them.
      if (revocations === undefined) return
      await saveRevocations(store, cluster, revocations)
      documents = { ...documents, revocations }
    },
    remembered: () => remembered,
    async saveRemembered(peers) {
      remembered = trimRemembered(peers)
      await store.write((tx) => tx.meshState.saveNote(id, 'remembered', encodeRemembered(remembered)))
    },
    isTokenUsed: () => false,
    saveUsedToken: async () => refuseToken(),
    nextBootId: (now) =>
      store.write(async (tx) => {
        const last = Number((await tx.meshState.note(id, 'boot')) ?? 0)
        const next = Math.max(now, last + 1)
        await tx.meshState.saveNote(id, 'boot', String(next))
        return next
      }),
    journal: async () => createStoreJournal(id, { store, clock }),
  }
}

/**
 * Creates a cluster's issuer journal in the store. Only one process may use it: the coordinator that runs the mesh.
 *
 * `append` rejects with the store's error. If the connection broke, the entry may still have been written.
 */
export function createStoreJournal(
  clusterId: string,
  { store, clock }: Pick<MeshStorageDeps, 'store' | 'clock'>,
): IssuerJournal {
  return {
    load: () =>
      store.write(async (tx) => {
        const entries = await tx.meshState.entries(clusterId)
        if (entries.length <= MIN_LINES_TO_COMPACT) return entries
        const needed = compactEntries(tokenTableOf(entries), clock.now() - KEEP_EXPIRED_MS)
        await tx.meshState.clearEntries(clusterId)
        await tx.meshState.append(clusterId, needed)
        return needed
      }),
    append: (entry) => store.write((tx) => tx.meshState.append(clusterId, [entry])),
  }
}

async function readDefinition(store: Store, cluster: StoredCluster): Promise<SignedDefinition> {
  const stored = await store.read.clusters.activeDefinition(cluster.id)
  if (stored === undefined) {
    throw new StorageError('unusable', `The cluster ${cluster.id} no longer exists`, { hint: 'It has been deleted.' })
  }
  return openDefinition(stored.token, cluster.id)
}

/** Stores the revocation lists of currently authorized issuers and ignores the others. */
async function saveRevocations(store: Store, cluster: StoredCluster, tokens: readonly string[]): Promise<void> {
  const definition = await readDefinition(store, cluster)
  const lists = await Promise.all(tokens.map((token) => verifiedOrNone(token, definition)))
  await store.write(async (tx) => {
    for (const list of lists) {
      if (list === undefined) continue
      const { issuer, version, token } = list
      await tx.meshState.saveRevocations(cluster.id, { issuer, version, token })
    }
  })
}

async function verifiedOrNone(token: string, definition: SignedDefinition): Promise<RevocationList | undefined> {
  try {
    return await verifyRevocations(token, definition)
  } catch (error) {
    if (error instanceof MeshError) return undefined
    throw error
  }
}

function refuseToken(): never {
  throw new StorageError(
    'unusable',
    'The coordinator needs no join token, because the cluster definition lists it as a member',
    {
      hint: 'Store tokens in a member’s state folder.',
    },
  )
}
