import { spanWords } from '@muster/protocol/format/duration.ts'
import type { ClusterService } from '@muster/protocol/wire/clusters.ts'
import type { Place } from '../places/place.ts'

/** A machine that was told to drain has to ask for news so often, else nobody finishes anything there. */
export const SILENT_DRAIN_MS = 10 * 60_000
/** Jobs that take longer are queued again elsewhere. */
const DEFAULT_DRAIN_SECONDS = 24 * 3600

/** What is known of a machine that drains. All times are epoch milliseconds. */
export interface DrainFacts {
  /** Undefined when nothing is known of it any more. */
  readonly service: Pick<ClusterService, 'drainSeconds'> | undefined
  /** When it asked its agent last; undefined when it never did since the agent runs. */
  readonly heardAt: number | undefined
  /** Since when the agent could have heard it. */
  readonly agentSince: number
  readonly now: number
}

/** Why a draining machine has had its time, for people; undefined while it may go on. */
export function whyDrainIsOver(
  { phase, since }: Place,
  { service, heardAt = 0, agentSince, now }: DrainFacts,
): string | undefined {
  if (phase !== 'draining') return undefined
  const limitMs = (service?.drainSeconds ?? DEFAULT_DRAIN_SECONDS) * 1000
  if (now - since >= limitMs) {
    return `it has not finished its work within ${spanWords(limitMs)}; drainSeconds of its service allows more time`
  }
  const isSilent = now - Math.max(since, heardAt, agentSince) >= SILENT_DRAIN_MS
  return isSilent ? `it has not answered for ${spanWords(SILENT_DRAIN_MS)} while it drained` : undefined
}
