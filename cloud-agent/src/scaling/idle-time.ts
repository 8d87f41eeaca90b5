import type { KnownTargets } from './scaling-targets.ts'

/** Interval between reports. Each one is a disk write, and a crash loses at most this much. */
const REPORT_INTERVAL_MS = 300_000
/** Maximum gap between two queue reports. Longer gaps are not counted, because the workers' state is unknown. */
const MAX_GAP_MS = 120_000

/**
 * Accumulates the idle time of one cluster's workers, by service.
 *
 * @param report - called periodically with the milliseconds since the last call
 * @returns a function to call with each update from the head
 */
export function createIdleTime(
  report: (idleMs: ReadonlyMap<string, number>) => void,
): (known: Pick<KnownTargets, 'at' | 'loads'> | undefined) => void {
  const idleMs = new Map<string, number>()
  let before: Pick<KnownTargets, 'at' | 'loads'> | undefined
  let reportedAt: number | undefined
  return (known) => {
    if (known === undefined) return
    const gapMs = known.at - (before?.at ?? known.at)
    if (gapMs > 0 && gapMs <= MAX_GAP_MS) {
      for (const { service, unused } of before?.loads ?? []) {
        if (unused > 0) idleMs.set(service, (idleMs.get(service) ?? 0) + unused * gapMs)
      }
    }
    before = known
    reportedAt ??= known.at
    if (idleMs.size === 0 || known.at - reportedAt < REPORT_INTERVAL_MS) return
    report(new Map(idleMs))
    idleMs.clear()
    reportedAt = known.at
  }
}
