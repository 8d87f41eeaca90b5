import { isServing, type Place } from '@muster/cloud-agent/places/place.ts'
import type { SimulatedMachine } from '@muster/cloud-agent/simulator/simulated-cloud.ts'
import type { JobQueue } from './jobs.ts'
import type { Site } from './site.ts'

/** Agents list their machines each minute, and a list may leave one out. */
const UNOWNED_MS = 360_000

/** What must hold at any moment. */
export interface InvariantsOptions {
  readonly sites: readonly Site[]
  readonly queue: Pick<JobQueue, 'isBusy' | 'wronged' | 'changes'>
  /** Of the workers. */
  readonly max: number
  /** How long a machine without a place may stay once its cloud lists it. @default UNOWNED_MS */
  readonly unownedMs?: number | undefined
}

/** @returns looks at the cluster, and gives what must not be, as sentences; each once */
export function createInvariants(options: InvariantsOptions): () => readonly string[] {
  const { sites, queue, max, unownedMs = UNOWNED_MS } = options
  const told = new Set<string>()
  const unownedSince = new Map<SimulatedMachine, number>()
  /** Whether a machine without a place may stay for too long, though nothing changes. */
  let isAnyUnowned = false
  let queueChanges = -1

  const tooMany = () => {
    const workers = sites.flatMap(workersOf).filter(isServing).length
    return workers > max ? [`${workers} workers, of at most ${max}`] : []
  }

  const killed = (site: Site) =>
    [...site.world.ledger.places.values()]
      .filter(
        ({ phase, ending }) => phase === 'deleting' && (ending?.reason === 'unwanted' || ending?.reason === 'replaced'),
      )
      .filter(({ address = '' }) => queue.isBusy(address))
      .map(({ name }) => `${site.name}: ${name} is ended while it has a job`)

  const early = (site: Site) => {
    const { name, world } = site
    const worker = world.wishes.find(({ service }) => service === 'worker')
    const isMade = workersOf(site).some(({ askedAt }) => askedAt === world.now)
    return isMade && worker?.dependsOn.every(world.isReady) === false
      ? [`${name}: a worker is made before the services that it needs work`]
      : []
  }

  const unowned = ({ name, world }: Site) =>
    world.cloud.living(world.now).flatMap((machine) => {
      const { id, mark, listedFrom } = machine
      const place = world.ledger.places.get(mark.name)
      const isOwned = place !== undefined && (place.instance === undefined || place.instance === id)
      if (isOwned) {
        if (unownedSince.size > 0) unownedSince.delete(machine)
        return []
      }
      isAnyUnowned = true
      // During an alarm an agent ends only doubles.
      const isAlarmed = world.ledger.alarm !== undefined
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
      ...[...queue.wronged].map((address) => `${address} counts as gone, and exists`),
      ...sites.flatMap((site) => [...killed(site), ...early(site), ...unowned(site), ...site.world.violations]),
    ]
    if (found.length === 0) return found
    const fresh = [...new Set(found)].filter((text) => !told.has(text))
    for (const text of fresh) told.add(text)
    return fresh
  }
}

/** Workers with a place there, whatever has become of them. */
export function workersOf({ world }: Pick<Site, 'world'>): readonly Place[] {
  return [...world.ledger.places.values()].filter(({ slot }) => slot.service === 'worker')
}
