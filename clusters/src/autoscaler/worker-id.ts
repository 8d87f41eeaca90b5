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
 * Tracks since when each worker has been continuously on a list, keyed by `workerKey`.
 *
 * @param before - the result for the previous list
 */
export function trackSince(
  workers: readonly WorkerId[],
  before: ReadonlyMap<string, number>,
  now: number,
): ReadonlyMap<string, number> {
  const since = new Map<string, number>()
  for (const worker of workers) {
    const key = workerKey(worker)
    since.set(key, before.get(key) ?? now)
  }
  return since
}
