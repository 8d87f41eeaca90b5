import type { InstanceRecord } from './instance-record.ts'

/**
 * Names of machines that hold no data, or whose data was given up, with the time in epoch milliseconds, oldest first.
 * An instance without a record is deleted only if its name is listed, so a lost or outdated journal destroys nothing.
 */
export type Discarded = ReadonlyMap<string, number>

/** Number of names kept. A late duplicate of an older machine is identified by its slot instead. */
const MAX_DISCARDED = 1024

/** Adds the names of records. Returns the same object if there are none. */
export function withDiscarded(discarded: Discarded, records: readonly InstanceRecord[], now: number): Discarded {
  if (records.length === 0) return discarded
  const next = new Map(discarded)
  for (const { name } of records) next.set(name, now)
  for (const name of next.keys()) {
    if (next.size <= Math.max(MAX_DISCARDED, records.length)) break
    next.delete(name)
  }
  return next
}
