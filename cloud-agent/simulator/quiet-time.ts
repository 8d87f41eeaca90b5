/** Time in which an agent has nothing to do: it needs not be asked again and again. */
export interface QuietTime {
  /** The agent has just found nothing to do. @param until - when something happens by itself */
  begin(until: number): void
  /** Whether it would find nothing to do now. */
  lasts(now: number): boolean
}

/**
 * Creates the quiet time of one agent, which has not begun.
 *
 * @param inputs - gives all that its decisions depend on besides time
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
