import { type InstanceRecord, isActive } from '@muster/cloud-agent/lifecycle/instance-record.ts'
import type { SimulatedMachine } from '@muster/cloud-agent/simulator/simulated-cloud.ts'
import { workerLimit } from '@muster/clusters/definition/surge.ts'
import type { JobQueue } from './jobs.ts'
import type { Site } from './site.ts'

/** Default for `unownedMs`. Agents list their machines every minute, and a list can omit one. */
const UNOWNED_MS = 360_000

/** Inputs to the invariants, which must be true at all times. */
export interface InvariantsOptions {
  readonly sites: readonly Site[]
  readonly queue: Pick<JobQueue, 'isBusy' | 'wronged' | 'changes'>
  /** No worker may be added beyond this many in all clouds, in any phase. */
  readonly limit: () => number
  /** Maximum number of workers that are not leaving. */
  readonly max: number
  /** How long a machine without a record may exist once its cloud lists it. @default UNOWNED_MS */
  readonly unownedMs?: number | undefined
}

/** @returns a function that checks the cluster and returns a message for each new violation */
export function createInvariants(options: InvariantsOptions): () => readonly string[] {
  const { sites, queue, max, unownedMs = UNOWNED_MS } = options
  const reported = new Set<string>()
  const unownedSince = new Map<SimulatedMachine, number>()
  /** Whether a machine without a record exists, which can exceed its deadline even if nothing changes. */
  let isAnyUnowned = false
  let queueChanges = -1

  const tooMany = () => {
    const workers = sites.flatMap(workersOf).filter(isActive).length
    return workers > max ? [`${workers} workers, of at most ${max}`] : []
  }

  // Workers may outlast a lowered bound until their jobs end, so the bounds are checked whenever one is added.
  const seen = new Set<string>()
  const beyondBounds = (site: Site) => {
    const workers = workersOf(site)
    const added = workers.filter(({ name }) => !seen.has(name))
    if (added.length === 0) return []
    for (const { name } of added) seen.add(name)
    const { services, clouds } = site.definition()
    const signed = [services.find(({ name }) => name === 'worker'), clouds.find(({ name }) => name === site.name)]
    const local = Math.min(...signed.map((one) => workerLimit(one?.max)))
    const total = sites.flatMap(workersOf).length
    return [
      ...(workers.length > local ? [`${site.name}: ${workers.length} workers exist, of at most ${local}`] : []),
      ...(total > options.limit() ? [`${total} workers exist, of at most ${options.limit()}`] : []),
    ]
  }

  const killed = (site: Site) =>
    [...site.world.state.records.values()]
      .filter(
        ({ phase, termination }) =>
          phase === 'deleting' && (termination?.reason === 'scale-down' || termination?.reason === 'replaced'),
      )
      .filter(({ address = '' }) => queue.isBusy(address))
      .map(({ name }) => `${site.name}: ${name} is ended while it has a job`)

  const early = (site: Site) => {
    const { name, world } = site
    const worker = world.specs.find(({ service }) => service === 'worker')
    const isMade = workersOf(site).some(({ requestedAt }) => requestedAt === world.now)
    return isMade && worker?.dependsOn.every(world.isReady) === false
      ? [`${name}: a worker is made before the services that it needs work`]
      : []
  }

  const unowned = ({ name, world }: Site) =>
    world.cloud.existingMachines(world.now).flatMap((machine) => {
      const { id, tags, listedFrom } = machine
      const record = world.state.records.get(tags.name)
      const isOwned = record !== undefined && (record.instance === undefined || record.instance === id)
      if (isOwned) {
        if (unownedSince.size > 0) unownedSince.delete(machine)
        return []
      }
      isAnyUnowned = true
      // During an alarm, an agent deletes only duplicates.
      const isAlarmed = world.state.alarm !== undefined
      const since = isAlarmed ? world.now : Math.max(unownedSince.get(machine) ?? world.now, listedFrom)
      unownedSince.set(machine, since)
      return world.now - since > unownedMs ? [`${name}: nobody ends ${id}, which has no place`] : []
    })

  const isUnchanged = () =>
    !isAnyUnowned && queue.changes === queueChanges && sites.every(({ world }) => world.changedAt < world.now)

  return () => {
    if (isUnchanged()) return []
    isAnyUnowned = false
    queueChanges = queue.changes
    const found = [
      ...tooMany(),
      ...sites.flatMap(beyondBounds),
      ...[...queue.wronged].map((address) => `${address} counts as gone, and exists`),
      ...sites.flatMap((site) => [...killed(site), ...early(site), ...unowned(site), ...site.world.violations]),
    ]
    if (found.length === 0) return found
    const fresh = [...new Set(found)].filter((text) => !reported.has(text))
    for (const text of fresh) reported.add(text)
    return fresh
  }
}

/** The records of a site's workers, in any phase. */
export function workersOf({ world }: Pick<Site, 'world'>): readonly InstanceRecord[] {
  return [...world.state.records.values()].filter(({ slot }) => slot.service === 'worker')
}
