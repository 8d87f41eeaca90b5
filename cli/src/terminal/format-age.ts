import { formatDuration } from '@muster/protocol/format/duration.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'

/** Formats a duration compactly, or returns an empty string if it is unknown. */
export function describeAge(ageMs: number | undefined): string {
  return ageMs === undefined ? '' : formatDuration(ageMs)
}

/** Formats an API timestamp relative to now, such as `12 min ago`. */
export function timeAgo({ clock }: { readonly clock: Clock }, time: string): string {
  return `${describeAge(clock.now() - Date.parse(time))} ago`
}
