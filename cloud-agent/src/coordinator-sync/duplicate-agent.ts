/** How long a duplicate agent counts as present after it was last seen. It may be slow, or between two requests. */
const DUPLICATE_TTL_MS = 5 * 60_000

/**
 * Detects another agent that uses the same key, typically after the state folder was copied. Both would create and
 * delete machines in one account, each from its own journal.
 *
 * @param runId - the run ID that this agent sends to the coordinator
 * @returns a function that reports whether a duplicate exists, given the run ID of the previous request that the
 * coordinator received and the current time
 */
export function createDuplicateAgentDetector(
  runId: string,
): (previousRunId: string | undefined, now: number) => boolean {
  let hasSeenResponse = false
  let seenAt = Number.NEGATIVE_INFINITY
  return (previousRunId, now) => {
    // Ignore the first response, which refers to this agent's own previous run.
    if (hasSeenResponse && previousRunId !== undefined && previousRunId !== runId) seenAt = now
    hasSeenResponse = true
    return now - seenAt < DUPLICATE_TTL_MS
  }
}
