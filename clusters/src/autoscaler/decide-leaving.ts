/** Idle workers leave at most so many a minute, or half of all: one wrong number must not empty a cluster. */
const LEAST_LEAVING = 32
const LEAVING_PART = 0.5

/** The workers of a service, when some of them have been idle for long enough. */
export interface IdleSight {
  readonly live: number
  readonly min: number
  /** Workers that want to leave. */
  readonly idle: number
  /** Those that were allowed to within the last minute. */
  readonly leftLately: number
}

/** How many idle workers may leave now. */
export function decideLeaving({ live, min, idle, leftLately }: IdleSight): number {
  const limit = Math.max(LEAST_LEAVING, Math.ceil((live + leftLately) * LEAVING_PART))
  return Math.max(0, Math.min(idle, live - min, limit - leftLately))
}
