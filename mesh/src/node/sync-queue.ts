import type { PeerId } from '../trust/membership.ts'

/** `announcement` signed documents and own records · `all` also the records of shared topics */
export type SyncScope = 'announcement' | 'all'

/** Maximum number of peers waiting for a sync. */
const MAX_WAITING = 256
/** Maximum number of concurrent syncs. With two, one slow peer does not block the others. */
const MAX_RUNNING = 2

/** Queue of peers to sync with; each peer is in it at most once. */
export interface SyncQueue {
  /** Does nothing when the queue is full: the next periodic sync makes up for it. */
  add(peer: PeerId, scope: SyncScope): void
  /** Starts to run exchanges. @param run - must not reject */
  start(run: (peer: PeerId, scope: SyncScope) => Promise<void>): void
  /** Drops waiting peers and accepts no more. */
  stop(): void
}

/** Creates an empty queue. */
export function createSyncQueue(): SyncQueue {
  const waiting = new Map<PeerId, SyncScope>()
  let running = 0
  let run: ((peer: PeerId, scope: SyncScope) => Promise<void>) | undefined
  let isStopped = false
  const pump = () => {
    for (const [peer, scope] of waiting) {
      if (run === undefined || running >= MAX_RUNNING) return
      waiting.delete(peer)
      running += 1
      void run(peer, scope).finally(() => {
        running -= 1
        pump()
      })
    }
  }
  return {
    add(peer, scope) {
      if (isStopped || (waiting.size >= MAX_WAITING && !waiting.has(peer))) return
      if (scope === 'all' || !waiting.has(peer)) waiting.set(peer, scope)
      pump()
    },
    start(how) {
      run = how
      pump()
    },
    stop() {
      isStopped = true
      waiting.clear()
    },
  }
}
