import type { RememberedPeer } from '../../src/membership/dialing/dialing-state.ts'
import type { MeshStorage, StoredDocuments } from '../../src/storage/mesh-storage.ts'
import type { TokenEntry } from '../../src/trust/join-token.ts'

/** Storage in memory, for nodes on the virtual clock; it outlives the nodes that use it. */
export function createMemoryStorage(): MeshStorage {
  let documents: StoredDocuments = { certificate: undefined, definition: undefined, revocations: [] }
  let peers: readonly RememberedPeer[] = []
  let bootId = 0
  const used = new Set<string>()
  const entries: TokenEntry[] = []
  return {
    folder: 'memory',
    seed: async () => new Uint8Array(32),
    documents: () => documents,
    async saveDocuments(changes) {
      documents = { ...documents, ...changes }
    },
    remembered: () => peers,
    async saveRemembered(list) {
      peers = list
    },
    isTokenUsed: (shown) => used.has(shown.reveal()),
    async saveUsedToken(shown) {
      used.add(shown.reveal())
    },
    async nextBootId(now) {
      bootId = Math.max(now, bootId + 1)
      return bootId
    },
    journal: async () => ({
      load: async () => [...entries],
      append: async (entry: TokenEntry) => void entries.push(entry),
      lines: () => entries.length,
    }),
  }
}
