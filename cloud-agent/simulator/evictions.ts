import type { Eviction } from '@muster/protocol/wire/clusters/assignments.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'

/** Spot evictions scheduled in a simulated cloud. */
export interface Evictions {
  /** @param isReported - whether the machine receives an eviction notice */
  announce(record: string, endsAt: number, isReported: boolean): void
  /** Cancels the eviction. */
  withdraw(record: string): void
  /** The eviction notice that the record's machine has received, if any. */
  noticeOf(record: string): Eviction | null | undefined
  /** Returns the names of records whose machines are evicted now. Each is returned once. */
  due(now: number): readonly string[]
  /** Whether any eviction or notice is outstanding. */
  readonly hasPending: boolean
}

/** Creates the eviction schedule of one cloud. */
export function createEvictions(): Evictions {
  const notices = new Map<string, Eviction | null>()
  const ends = new Map<string, number>()
  return {
    announce(record, endsAt, isReported) {
      ends.set(record, endsAt)
      if (isReported) notices.set(record, { from: 'the cloud', endsAt: isoTime(endsAt) })
    },
    withdraw(record) {
      ends.delete(record)
      notices.set(record, null)
    },
    noticeOf: (record) => notices.get(record),
    due(now) {
      const due = [...ends].flatMap(([record, endsAt]) => (endsAt <= now ? record : []))
      for (const record of due) {
        ends.delete(record)
        notices.delete(record)
      }
      return due
    },
    get hasPending() {
      return ends.size + notices.size > 0
    },
  }
}
