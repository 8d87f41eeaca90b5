/** The facts about one cluster in one report, identified by keys. */
export interface Observation {
  /**
   * Notes that a fact holds, and returns since when it has held without interruption, in epoch milliseconds.
   *
   * @param earlier - the best guess for a fact that already held when the agent started
   */
  since(key: string, earlier?: number): number
  /** Whether a fact held in the previous report. Undefined in the first report after the agent started. */
  wasSeen(key: string): boolean | undefined
}

/** Remembers when facts began that have no time of their own, so that their `since` is the same in every report. */
export interface FirstSeen {
  /** Begins a report of a cluster. Facts that it does not note again are forgotten. */
  observe(cluster: string, now: number): Observation
  /** Forgets all clusters but these. */
  retain(clusters: { has(cluster: string): boolean }): void
}

/** Creates the memory. It is not persisted, so ages restart with the agent. */
export function createFirstSeen(): FirstSeen {
  const byCluster = new Map<string, ReadonlyMap<string, number>>()
  return {
    observe(cluster, now) {
      const [previous, current] = [byCluster.get(cluster), new Map<string, number>()]
      byCluster.set(cluster, current)
      return {
        since(key, earlier = now) {
          const since = previous === undefined ? earlier : (previous.get(key) ?? now)
          current.set(key, since)
          return since
        },
        wasSeen: (key) => previous?.has(key),
      }
    },
    retain(clusters) {
      for (const cluster of byCluster.keys()) if (!clusters.has(cluster)) byCluster.delete(cluster)
    },
  }
}
