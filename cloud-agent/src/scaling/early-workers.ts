import { defineEntries } from '../journal/entries.ts'
import type { Journal } from '../journal/journal.ts'
import type { InstanceRecord } from '../lifecycle/instance-record.ts'
import { EarlyWorkerState } from './next-early-worker.ts'

/** Persists the progress of each cluster's early worker, so that a restarted agent launches no second one. */
export interface EarlyWorkers {
  of(cluster: string): EarlyWorkerState | undefined
  set(cluster: string, state: EarlyWorkerState): void
  isEarly(record: InstanceRecord): boolean
  /** Whether a machine's assignment is withheld until the head is ready. */
  isWaiting(record: InstanceRecord): boolean
  /** Whether a revision is complete without this machine. A later one may change it, and waits for that. */
  isExtra(record: InstanceRecord, revision: number): boolean
  forget(cluster: string): void
}

const STATES = defineEntries('early worker', EarlyWorkerState)

/** Loads the states from the journal. */
export function openEarlyWorkers(
  journal: Pick<Journal, 'getEntry' | 'entryKeys' | 'setEntry' | 'deleteEntry'>,
): EarlyWorkers {
  const states = STATES.all(journal)
  const stateOf = ({ cluster, slot: { service, slot, generation } }: InstanceRecord) => {
    const state = states.get(cluster)
    return slot === 0 && service === state?.worker?.service && generation === state.worker.generation
      ? state
      : undefined
  }
  return {
    of: (cluster) => states.get(cluster),
    set(cluster, state) {
      STATES.set(journal, cluster, state)
      states.set(cluster, state)
    },
    isEarly: (record) => stateOf(record) !== undefined,
    isWaiting: (record) => stateOf(record)?.phase === 'waiting',
    isExtra(record, revision) {
      const worker = stateOf(record)?.worker
      return worker?.isExtra === true && worker.revision === revision
    },
    forget(cluster) {
      STATES.delete(journal, cluster)
      states.delete(cluster)
    },
  }
}
