import { isOneMachine } from '@muster/clusters/failover/one-machine.ts'
import type { Room } from '../cloud/cloud.ts'
import { clusterTag } from '../cloud/place-name.ts'
import { machinesHere } from '../deployments/cluster-wish.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import { type Ledger, placesOf } from '../places/ledger.ts'
import type { CloudLimits } from '../places/limits.ts'
import { canStartWithout, type RoomSight, workersToLeave } from '../places/make-room.ts'
import { type MachineSize, mayExist, newPlace, type Place } from '../places/place.ts'
import { usageOf } from '../places/usage.ts'
import { whyWaiting } from '../places/why-waiting.ts'

/** What decides whether machines can be made in this cloud. */
export interface CloudFacts {
  readonly ledger: Ledger
  readonly limits: CloudLimits
  /** Epoch milliseconds. */
  readonly now: number
}

/**
 * Why the one machine of a service does not start in its cloud, in words: then another cloud may have it. Undefined
 * while there may be one here, while nothing is in its way, and while its owner keeps it back.
 */
export function whyHomeless(deployment: Deployment, service: string, facts: CloudFacts): string | undefined {
  const { cluster, definition, isEnding } = deployment
  const { ledger, limits, now } = facts
  const found = definition.services.find(({ name }) => name === service)
  const isWanted = (machinesHere(deployment, service)?.count ?? 0) > 0
  if (found === undefined || !isOneMachine(found) || !isWanted || isEnding) return undefined
  if (ledger.alarm !== undefined || limits.holdOf(cluster, service, undefined) !== undefined) return undefined
  const own = placesOf(ledger, cluster)
  if (hasForeignMachines(ledger, cluster) || own.some((place) => place.slot.service === service && mayExist(place))) {
    return undefined
  }
  const usage = usageOf(ledger, now, limits.userOf)
  // What it needs there first may be what finds no room.
  const needed = new Set([service, ...(found.dependsOn ?? [])])
  return own
    .filter(({ slot, phase }) => phase === 'wanted' && needed.has(slot.service))
    .map((place) => whyWaiting(ledger, usage, place, { limits, now }))
    .find((words) => words !== undefined)
}

/** Whether a machine finds room: now, once workers of its cluster have left for it, or not at all. */
export type RoomFor = 'free' | 'after-workers' | 'none'

/** Whether this cloud would take the one machine of a service from another one. @param offer - what is left at the cloud */
export function roomFor(
  deployment: Deployment,
  service: string,
  { ledger, limits, now }: CloudFacts,
  offer: { readonly room: Room; readonly flavors: readonly MachineSize[] } | undefined,
): RoomFor {
  const { cluster, cloud, definition, leaving, isPaused, isEnding } = deployment
  const here = machinesHere(deployment, service)
  const size = offer?.flavors.find(({ flavor }) => flavor === here?.flavor)
  const isOpen = definition.clouds.find(({ name }) => name === cloud)?.max !== 0 && !leaving.includes(cloud)
  if (offer === undefined || size === undefined || !isOpen || isPaused || isEnding) return 'none'
  const place = newPlace({ cluster, slot: { service, cloud, slot: 0, generation: 0 }, build: '', size }, now)
  // As long as it is elsewhere, it is held here.
  const free = { ...limits, holdOf: () => undefined }
  return roomOf(place, deployment, { ledger, limits: free, now, room: offer.room })
}

/** Whether workers would leave for the machine of a service that waits for room here. */
export function canMakeRoom(deployment: Deployment, service: string, facts: CloudFacts): boolean {
  const isIt = ({ slot, phase }: Place) => slot.service === service && phase === 'wanted'
  const place = placesOf(facts.ledger, deployment.cluster).find(isIt)
  return place !== undefined && roomOf(place, deployment, facts) !== 'none'
}

function roomOf(place: Place, { cluster, definition }: Deployment, sight: RoomSight & CloudFacts): RoomFor {
  if (canStartWithout([], place, sight)) return 'free'
  const scalable = definition.services.filter(({ kind }) => kind === 'scalable').map(({ name }) => name)
  const workers = placesOf(sight.ledger, cluster).filter(({ slot }) => scalable.includes(slot.service))
  return workersToLeave(place, workers, sight) === undefined ? 'none' : 'after-workers'
}

/** Whether the cloud may have machines of a cluster that an agent before this one has made. */
export function hasForeignMachines({ former }: Pick<Ledger, 'former'>, cluster: string): boolean {
  return former === undefined || (former.get(clusterTag(cluster))?.machines.length ?? 0) > 0
}
