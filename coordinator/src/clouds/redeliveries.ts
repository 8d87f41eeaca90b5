/** How often the same work ends a long poll early. The second time makes up for a lost response. */
const URGENT_ATTEMPTS = 2

/**
 * Counts how often each agent has been sent the same work. An agent that refuses something keeps reporting that it lacks
 * it, and would otherwise get it again at once, forever. It is still included in every response.
 */
export interface Redeliveries {
  /** Whether this work should end a long poll. @param key - identifies the work; undefined if there is none */
  isUrgent(cloudId: string, key: string | undefined): boolean
  /** Counts a delivery. @returns the number of earlier deliveries of the same work */
  count(cloudId: string, key: string | undefined): number
}

/** Creates the counter. It is kept in memory, because forgetting it costs only two responses. */
export function createRedeliveries(): Redeliveries {
  const last = new Map<string, { readonly key: string; readonly attempts: number }>()
  const attemptsOf = (cloudId: string, key: string | undefined) => {
    const delivered = last.get(cloudId)
    if (key === undefined) last.delete(cloudId)
    return delivered !== undefined && delivered.key === key ? delivered.attempts : 0
  }
  return {
    isUrgent: (cloudId, key) => attemptsOf(cloudId, key) < URGENT_ATTEMPTS && key !== undefined,
    count(cloudId, key) {
      const attempts = attemptsOf(cloudId, key)
      if (key !== undefined) last.set(cloudId, { key, attempts: attempts + 1 })
      return attempts
    },
  }
}
