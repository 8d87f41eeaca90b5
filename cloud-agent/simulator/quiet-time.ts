/** Tracks periods in which the agent has nothing to do, so that the simulation can skip its steps. */
export interface QuietTime {
  /** Starts a quiet period. @param until - time of the next scheduled event */
  begin(until: number): void
  /** Whether the quiet period is still in effect. */
  lasts(now: number): boolean
}

/**
 * Creates a tracker with no quiet period in effect.
 *
 * @param inputs - returns everything except time that the agent's decisions depend on
 */
export function createQuietTime(inputs: () => readonly unknown[]): QuietTime {
  let endsAt = Number.NEGATIVE_INFINITY
  let known: readonly unknown[] = []
  return {
    begin(until) {
      endsAt = until
      known = inputs()
    },
    lasts(now) {
      if (now < endsAt && inputs().some((input, index) => input !== known[index])) endsAt = Number.NEGATIVE_INFINITY
      return now < endsAt
    },
  }
}
