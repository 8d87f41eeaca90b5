import type { ScaleState } from '@muster/protocol/wire/scaling.ts'
import type { Flavor, Room } from '../cloud/cloud.ts'
import type { ClusterUser } from '../places/limits.ts'
import { mayExist, type Place } from '../places/place.ts'
import { NOTHING_USED, type Usage } from '../places/usage.ts'

/** What is known of the room for one service. */
export interface RoomForService {
  /** What is left by each limit. */
  readonly rooms: readonly (Room | undefined)[]
  readonly flavor: Pick<Flavor, 'cpus' | 'memoryMiB'> | undefined
  /** The cloud refuses further machines for want of room. */
  readonly isFull: boolean
}

/** The wire has no larger numbers. */
const MAX_TOLD = 100_000

/** How many machines of a service there can be here at once, for jobs that need several. @param places - of the service */
export function mostMachines(
  places: readonly Place[],
  { rooms, flavor, isFull }: RoomForService,
): Pick<ScaleState, 'most' | 'fullWith'> {
  const fitting = (left = Number.POSITIVE_INFINITY, each = 0) => (each > 0 ? left / each : Number.POSITIVE_INFINITY)
  const moreIn = (room: Room | undefined) =>
    Math.min(
      fitting(room?.instances, 1),
      fitting(room?.cpus, flavor?.cpus),
      fitting(room?.memoryMiB, flavor?.memoryMiB),
    )
  const more = Math.max(0, Math.floor(Math.min(...rooms.map(moreIn))))
  if (more === Number.POSITIVE_INFINITY && !isFull) return {}
  // The cloud may count one that is being deleted as room already.
  const there = places.filter((place) => mayExist(place) && place.phase !== 'deleting')
  return {
    ...(Number.isFinite(more) ? { most: Math.min(MAX_TOLD, there.length + more) } : {}),
    ...(isFull ? { fullWith: places.filter(({ instance, peer }) => (instance ?? peer) !== undefined).length } : {}),
  }
}

/** What the owner of a shared cloud still allows an account; undefined without such limits, as is usual. */
export function roomOfUser({ account, allowance }: ClusterUser, usage: () => Usage): Room | undefined {
  const { machines, cpus, memoryMiB } = allowance ?? {}
  if ((machines ?? cpus ?? memoryMiB) === undefined) return undefined
  const used = usage().accounts.get(account) ?? NOTHING_USED
  const left = (allowed: number | undefined, taken: number) => (allowed === undefined ? undefined : allowed - taken)
  return {
    instances: left(machines, used.machines),
    cpus: left(cpus, used.cpus),
    memoryMiB: left(memoryMiB, used.memoryMiB),
  }
}
