import type { Parts } from '../parts.ts'
import type { Transaction } from '../store/store.ts'

/** How long last-seen updates are batched; far shorter than the offline timeout. */
const BATCH_WINDOW_MS = 5000

/**
 * Batches the last-seen times of machines or agents. One commit for each would saturate the disk and delay all
 * requests.
 */
export interface LastSeenBatcher {
  note(id: string): void
}

/**
 * Creates a batcher. The last few seconds are lost on shutdown, but clients report again within a minute.
 *
 * @param write - stores the last-seen time for these ids
 */
export function createLastSeenBatcher(
  { store, clock, log, stopping }: Parts,
  write: (tx: Transaction, ids: readonly string[], at: number) => Promise<void>,
): LastSeenBatcher {
  let gathered = new Set<string>()

  async function writeGathered(): Promise<void> {
    const since = clock.now()
    await clock.sleep(BATCH_WINDOW_MS, stopping)
    const seen = [...gathered]
    gathered = new Set()
    await store.write((tx) => write(tx, seen, since))
  }

  return {
    note(id) {
      gathered.add(id)
      if (gathered.size > 1) return
      writeGathered().catch((error: unknown) => {
        if (!stopping.aborted) log.warn({ error }, 'failed to record last-seen times')
      })
    },
  }
}
