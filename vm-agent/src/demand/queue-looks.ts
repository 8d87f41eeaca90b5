import type { QueueReading } from '@muster/clusters/autoscaler/decide-machines.ts'
import { isSameJson } from '@muster/protocol/encoding/json.ts'

const LOOK_EVERY_MS = 5_000
const LONGEST_REST_MS = 15_000
/** Programs of a long queue need seconds, and keep it from its work: at most one part in so many of the time. */
const LOOK_SHARE = 5

/** Time until the next look at the queue. @param lookMs - how long the last one took */
export function restAfterLook(lookMs: number): number {
  return Math.min(LONGEST_REST_MS, Math.max(LOOK_EVERY_MS, lookMs * LOOK_SHARE))
}

/** Whether two looks show the same jobs and machines; undefined is a queue that did not answer. */
export function isSameLook(one: QueueReading | undefined, other: QueueReading | undefined): boolean {
  return isSameJson(one && { ...one, readAt: 0 }, other && { ...other, readAt: 0 })
}
