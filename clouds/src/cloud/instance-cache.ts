import type { Cloud, Instance } from './cloud.ts'

/**
 * A driver wrapper that caches the last seen state of each instance. The cache is for reporting only, never
 * for decisions about instances.
 */
export interface InstanceCache {
  readonly cloud: Cloud
  /** The instance as last seen, or undefined if it has not been seen since the agent started. */
  instance(id: string): Instance | undefined
}

/**
 * Wraps a driver and caches the results of `list`, `get` and `find`.
 *
 * @param onSeen - called after each response, because addresses can change without any record changing
 */
export function createInstanceCache(cloud: Cloud, onSeen: () => void): InstanceCache {
  let listed: ReadonlyMap<string, Instance> = new Map()
  const fetchedSinceList = new Map<string, Instance>()
  const remember = (instance: Instance | undefined) => {
    if (instance !== undefined) fetchedSinceList.set(instance.id, instance)
  }
  return {
    instance: (id) => fetchedSinceList.get(id) ?? listed.get(id),
    cloud: {
      ...cloud,
      async list(signal) {
        const instances = await cloud.list(signal)
        listed = new Map(instances.map((instance) => [instance.id, instance]))
        fetchedSinceList.clear()
        onSeen()
        return instances
      },
      async get(id, signal) {
        const instance = await cloud.get(id, signal)
        remember(instance)
        onSeen()
        return instance
      },
      async find(tags, reservation, signal) {
        const instances = await cloud.find(tags, reservation, signal)
        instances.forEach(remember)
        onSeen()
        return instances
      },
    },
  }
}
