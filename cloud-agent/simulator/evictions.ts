import type { Eviction } from '@muster/protocol/wire/assignments.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'

/** Machines that a cloud takes back. */
export interface Evictions {
  /** @param isTold - whether the machine learns of it */
  announce(place: string, endsAt: number, isTold: boolean): void
  /** The cloud keeps the machine after all. */
  withdraw(place: string): void
  /** What the machine of a place knows of its end. */
  noticeOf(place: string): Eviction | null | undefined
  /** Places whose machines end now; each once. */
  due(now: number): readonly string[]
  /** Whether a machine is to end, or has heard of it. */
  readonly isAny: boolean
}

/** Creates the evictions of one cloud. */
export function createEvictions(): Evictions {
  const notices = new Map<string, Eviction | null>()
  const ends = new Map<string, number>()
  return {
    announce(place, endsAt, isTold) {
      ends.set(place, endsAt)
      if (isTold) notices.set(place, { from: 'the cloud', endsAt: isoTime(endsAt) })
    },
    withdraw(place) {
      ends.delete(place)
      notices.set(place, null)
    },
    noticeOf: (place) => notices.get(place),
    due(now) {
      const due = [...ends].flatMap(([place, endsAt]) => (endsAt <= now ? place : []))
      for (const place of due) {
        ends.delete(place)
        notices.delete(place)
      }
      return due
    },
    get isAny() {
      return ends.size + notices.size > 0
    },
  }
}
