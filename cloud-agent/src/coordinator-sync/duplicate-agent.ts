/** How long a duplicate agent counts as present after it was last seen. It may be slow, or between two requests. */
const DUPLICATE_TTL_MS = 5 * 60_000

/**
 * Detects another agent that uses the same key, typically after the state folder was copied. Both would create and
 * delete machines in one account, each from its own journal.
 *
 * @param run - the run ID that this agent sends to the coordinator
 * @returns a function that takes the run ID of the coordinator's previous request and the time, and returns whether a
 * duplicate exists
 */
export function createDuplicateAgentDetector(run: string): (formerRun: string | undefined, now: number) => boolean {
  let isKnown = false
  let seenAt = Number.NEGATIVE_INFINITY
  return (formerRun, now) => {
    // Ignore the first response, which refers to this agent's own previous run.
    if (isKnown && formerRun !== undefined && formerRun !== run) seenAt = now
    isKnown = true
    return now - seenAt < DUPLICATE_TTL_MS
  }
}
