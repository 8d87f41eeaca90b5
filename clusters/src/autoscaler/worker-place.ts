/** A place of the cluster. */
export interface WorkerPlace {
  readonly service: string
  readonly cloud: string
  readonly slot: number
}

/** `SERVICE CLOUD SLOT` */
export function keyOf({ service, cloud, slot }: WorkerPlace): string {
  return `${service} ${cloud} ${slot}`
}

/**
 * Since when each of these places has been on a list without a break, by `keyOf`.
 *
 * @param before - the same for the last list
 */
export function sinceWhen(
  places: readonly WorkerPlace[],
  before: ReadonlyMap<string, number>,
  now: number,
): ReadonlyMap<string, number> {
  const since = new Map<string, number>()
  for (const place of places) {
    const key = keyOf(place)
    since.set(key, before.get(key) ?? now)
  }
  return since
}
