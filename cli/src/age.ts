import { spanWords } from '@muster/protocol/format/duration.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'

/** A time that has passed, short; empty when it is not known. */
export function describeAge(ageMs: number | undefined): string {
  return ageMs === undefined ? '' : spanWords(ageMs)
}

/** How long ago a time of the API was, for tables: `12 min ago`. */
export function timeAgo({ clock }: { readonly clock: Clock }, time: string): string {
  return `${describeAge(clock.now() - Date.parse(time))} ago`
}
