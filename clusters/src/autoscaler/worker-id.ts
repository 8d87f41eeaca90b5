/** Identifies a worker by service, cloud and slot. */
export interface WorkerId {
  readonly service: string
  readonly cloud: string
  readonly slot: number
}

/** The map key of a worker: `SERVICE CLOUD SLOT`. */
export function workerKey({ service, cloud, slot }: WorkerId): string {
  return `${service} ${cloud} ${slot}`
}

/**
 * Tracks how long each worker has been continuously on a list. Returns the time at which it first appeared, keyed by
 * `workerKey`.
 *
 * @param previous - the result for the previous list
 */
export function trackSince(
  workers: readonly WorkerId[],
  previous: ReadonlyMap<string, number>,
  now: number,
): ReadonlyMap<string, number> {
  const since = new Map<string, number>()
  for (const worker of workers) {
    const key = workerKey(worker)
    since.set(key, previous.get(key) ?? now)
  }
  return since
}
