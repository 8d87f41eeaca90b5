/** Tracks periods in which the agent has nothing to do, so that the simulation can skip its steps. */
export interface QuietTime {
  /** Starts a quiet period. @param until - time of the next scheduled event */
  begin(until: number): void
  /** Whether the quiet period is still in effect. */
  isActive(now: number): boolean
}

/**
 * Creates a tracker with no quiet period in effect.
 *
 * @param inputs - returns everything except time that the agent's decisions depend on
 */
export function createQuietTime(inputs: () => readonly unknown[]): QuietTime {
  let endsAt = Number.NEGATIVE_INFINITY
  let inputsAtStart: readonly unknown[] = []
  return {
    begin(until) {
      endsAt = until
      inputsAtStart = inputs()
    },
    isActive(now) {
      if (now < endsAt && inputs().some((input, index) => input !== inputsAtStart[index]))
        endsAt = Number.NEGATIVE_INFINITY
      return now < endsAt
    },
  }
}
