import { isSameJson } from '@muster/protocol/encoding/json.ts'
import { type AssignmentRequest, MachineHealth } from '@muster/protocol/wire/clusters/assignments.ts'
import { MachineReport } from '@muster/protocol/wire/clusters/deployments.ts'
import { defineEntries } from '../journal/entries.ts'
import type { Journal } from '../journal/journal.ts'

/** The status that a machine sent with its latest poll. */
export interface MachineStatus {
  /** Time of the report in epoch milliseconds, or 0 if it predates the agent's start. */
  readonly at: number
  /** Undefined until the machine has a context. */
  readonly context: MachineReport['context']
  /** Digest of the assignment that it has. Undefined if it has none, or has not polled since the agent's start. */
  readonly received?: string | undefined
  /** The last sign that a long apply was advancing, and when it arrived in epoch milliseconds. */
  readonly progress?: { readonly count: number; readonly at: number }
  readonly health?: MachineHealth | undefined
  readonly occupancy?: AssignmentRequest['occupancy'] | undefined
  readonly unitProblem?: AssignmentRequest['unitProblem'] | undefined
  readonly isDrained?: boolean
  readonly drainProblem?: string | undefined
}

/** The latest status of each machine, by record name. Its context state and health are persisted across restarts. */
export interface MachineStatuses {
  of(record: string): MachineStatus | undefined
  /** Stores a status. @returns whether the context state changed */
  update(record: string, status: MachineStatus): boolean
  /** Drops the statuses of machines that no longer have a record. */
  prune(records: { readonly size: number; has(name: string): boolean }): void
}

const HEALTH = defineEntries('health', MachineHealth, { isCache: true })
const Context = MachineReport.properties.context
const CONTEXTS = defineEntries('context', Context, { isCache: true })

/** Loads the machine statuses from the journal. */
export function openMachineStatuses(
  journal: Pick<Journal, 'getEntry' | 'entryKeys' | 'setEntry' | 'deleteEntry'>,
): MachineStatuses {
  const statuses = new Map<string, MachineStatus>()
  for (const [name, context] of CONTEXTS.all(journal)) statuses.set(name, { at: 0, context })
  for (const [name, health] of HEALTH.all(journal)) {
    statuses.set(name, { at: 0, context: statuses.get(name)?.context, health })
  }
  return {
    of: (record) => statuses.get(record),
    update(record, status) {
      const hasChanged = JSON.stringify(statuses.get(record)?.context) !== JSON.stringify(status.context)
      const { health } = status
      if (!isSameJson(statuses.get(record)?.health, health)) {
        if (health === undefined) HEALTH.delete(journal, record)
        else HEALTH.set(journal, record, health)
      }
      statuses.set(record, status)
      if (hasChanged) {
        if (status.context === undefined) CONTEXTS.delete(journal, record)
        else CONTEXTS.set(journal, record, status.context)
      }
      return hasChanged
    },
    prune(records) {
      if (statuses.size <= records.size) return
      for (const name of statuses.keys()) {
        if (records.has(name)) continue
        statuses.delete(name)
        CONTEXTS.delete(journal, name)
        HEALTH.delete(journal, name)
      }
    },
  }
}
