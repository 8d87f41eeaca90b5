import type { Clock } from '@muster/runtime/time/clock.ts'
import { parseJob } from './parse-jobs.ts'

/** About a worker's boot time. Until then, waiting for the job's slot is no slower than launching another worker. */
const MAX_COMPLETING_MS = 60_000

/**
 * Creates a function to call with the output of `SLURM_JOBS` at every poll. It returns the IDs of the jobs that have been
 * in the state COMPLETING for too long, for example because their epilog hangs or their worker is lost.
 */
export function createStuckJobFinder(clock: Clock): (jobText: string) => ReadonlySet<string> {
  let firstSeen: ReadonlyMap<string, number> = new Map()
  return (jobText) => {
    const now = clock.monotonic()
    const ids = (jobText.match(/^COMPLETING\|.*/gm) ?? []).flatMap((line) => parseJob(line)?.id ?? [])
    firstSeen = new Map(ids.map((id) => [id, firstSeen.get(id) ?? now]))
    return new Set(ids.filter((id) => now - (firstSeen.get(id) ?? now) >= MAX_COMPLETING_MS))
  }
}
