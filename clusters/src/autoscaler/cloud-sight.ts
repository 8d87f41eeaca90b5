import type { ClusterCloud, ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import type { ScaleAnswer } from '@muster/protocol/wire/scaling.ts'
import { bootLimitMs as usualBootLimitMs } from './boot-limit.ts'
import type { HeadSight, HeardCloud } from './decide-machines.ts'
import { scalableServices, serviceForJob } from './scalable-services.ts'
import { type CloudSight, NO_MACHINES, type SpareCloud } from './sight.ts'
import type { WorkerPlace } from './worker-place.ts'

/** An agent that is silent for so long is asked for no more machines. */
const SILENT_MS = 20_000
/** Machines of a cloud that is silent for so long are given up: others take their work. */
const LOST_MS = 900_000
const OPEN_AFTER_SECONDS = 120
const CLOSE_AFTER_SECONDS = 900

/** Whether an agent can be told numbers: each of its answers is good for one word of the head. */
export function canBeTold(heard: HeardCloud | undefined, now: number): boolean {
  return heard !== undefined && heard.told === undefined && now - heard.at < SILENT_MS
}

/**
 * Adds clouds that this head has never heard, as the former one has left them by the word of the others. Agents that were
 * away for long know old numbers: the highest one counts.
 */
export function withFormerClouds(sight: HeadSight): HeadSight {
  const { startedAt, clouds } = sight
  const allowances = [...clouds.values()].flatMap(({ answer }) => answer.allowances ?? [])
  const unheard = allowances.filter(({ cloud }) => !clouds.has(cloud))
  if (unheard.length === 0) return sight
  const former = Array.from(
    Map.groupBy(unheard, ({ cloud }) => cloud),
    ([name, known]): [string, HeardCloud] => {
      const told = Array.from(
        Map.groupBy(known, ({ service }) => service),
        ([service, all]) => {
          return { service, count: Math.max(...all.map(({ count }) => count)), idle: [], why: [] }
        },
      )
      const services = told.map(({ service }) => ({ service, ...NO_MACHINES }))
      return [name, { at: startedAt, answer: { number: 0, isReady: false, machines: 0, services }, told }]
    },
  )
  return { ...sight, clouds: new Map([...former, ...clouds]) }
}

/**
 * One cloud as the head sees it; nothing when nobody knows anything of it.
 *
 * A silent cloud keeps the machines that it had: they may work. What it was told and has not confirmed counts as if it had
 * followed. After a long silence others may do its work, but its machines still count against `max`: they may all be there.
 * A machine is on its way until the queue knows it, not only until it has joined.
 */
export function cloudSight(
  cloud: ClusterCloud,
  { now, clouds, reading, definition }: HeadSight,
  useless: readonly WorkerPlace[],
): readonly CloudSight[] {
  const { name, weight = 1, max = Number.POSITIVE_INFINITY } = cloud
  const heard = clouds.get(name)
  if (heard === undefined) return []
  const {
    isReady,
    isLeaving = false,
    isDestination = false,
    room = Number.POSITIVE_INFINITY,
    machines,
    services,
  } = heard.answer
  const silence = canBeTold(heard, now) ? {} : { refusal: 'its agent does not answer', unreplaced: 0 }
  const isGivenUp = now - heard.at >= LOST_MS
  const byName = services.map((here) => {
    const { service, live, coming } = here
    const countOf = (places: readonly WorkerPlace[]) =>
      places.filter((place) => place.service === service && place.cloud === name).length
    const told = heard.told?.find((target) => target.service === service)?.count ?? 0
    const allowed = Math.max(here.allowed, told)
    // Who takes a silent cloud out of the cluster says that its machines are gone.
    if (isGivenUp) return [service, { ...NO_MACHINES, allowed: max === 0 ? 0 : allowed, ...silence }] as const
    const joined = Math.max(live, told - coming - here.drained)
    const taking = reading === undefined ? joined : Math.min(joined, countOf(reading.workers))
    const starting = coming + Math.max(0, joined - taking - countOf(useless))
    // Where workers leave, those on their way are of no use.
    return [service, { ...here, live: taking, coming: isLeaving ? 0 : starting, allowed, ...silence }] as const
  })
  const free = Math.max(0, Math.min(room, max - machines))
  const spare = spareCloud(cloud, definition, heard.answer)
  const minimum = isLeaving ? undefined : minimumOf(cloud, definition)
  return [
    {
      name,
      isReady,
      isGivenUp,
      isLeaving,
      isDestination,
      weight,
      room: free,
      minimum,
      spare,
      services: new Map(byName),
    },
  ]
}

function minimumOf({ min = 0 }: ClusterCloud, { services }: ClusterDefinition): CloudSight['minimum'] {
  const service = min === 0 ? undefined : serviceForJob(scalableServices(services), 1)
  return service && { service: service.name, count: min }
}

/** How a spare cloud is opened and closed. @param answer - of its agent */
function spareCloud(
  { min = 0, openAfterSeconds = OPEN_AFTER_SECONDS, closeAfterSeconds = CLOSE_AFTER_SECONDS }: ClusterCloud,
  { services }: Pick<ClusterDefinition, 'services'>,
  { phase, isLeaving, isDestination, bootLimitMs = usualBootLimitMs([]) }: ScaleAnswer,
): SpareCloud | undefined {
  if (phase === undefined) return undefined
  const fixed = services.filter(({ kind }) => kind === 'per-cloud')
  return {
    phase,
    fixed: fixed.reduce((sum, { count = 1 }) => sum + count, 0),
    // They may have to wait for each other, and one machine may be replaced.
    startLimitMs: (fixed.length + 1) * bootLimitMs,
    openAfterMs: isDestination === true || min > 0 ? 0 : openAfterSeconds * 1000,
    closeAfterMs: isLeaving === true ? 0 : closeAfterSeconds * 1000,
  }
}
