import type { ClusterService } from '@muster/protocol/wire/clusters.ts'
import type { HeadSight, QueueWorker } from './decide-machines.ts'
import { scalableServices } from './scalable-services.ts'
import type { ScalableService } from './sight.ts'

/** What a new worker of a service in one cloud will have for jobs. */
export interface WorkerShape {
  readonly service: ScalableService
  readonly cloud: string
  /** How many of them the definition allows. */
  readonly most: number
  /** How many the cloud has room for now; left out while nobody knows. */
  readonly mostNow?: number
  /** Undefined while nobody knows. */
  readonly memoryMiB: number | undefined
  readonly features: readonly string[]
}

type Equipment = Pick<WorkerShape, 'memoryMiB' | 'features'>

/** What the queue has told of the workers of a service in one cloud. */
interface SeenShape {
  /** What was expected of them, as a text. When that changes, the next workers will be different. */
  readonly expected: string
  /** Places of workers that were there before that change. */
  readonly older: readonly number[]
  /** Undefined until a newer one has come. */
  readonly seen: Equipment | undefined
  /** Since when none of the newer ones is there; epoch milliseconds. */
  readonly emptySince?: number
}

/** By `SERVICE CLOUD`. It outlasts the workers: else each job that they cannot run would start them again. */
export type SeenShapes = ReadonlyMap<string, SeenShape>

type ShapeSight = Pick<HeadSight, 'definition' | 'clouds'>

/** Part of a flavor's memory that is left for jobs: the kernel takes some, and Slurm gets nine tenths of the rest. */
const MEMORY_FOR_JOBS = 0.85
/** Workers that had less than was promised may have been broken: after this time without any, another one is tried. */
const TRY_AGAIN_MS = 3_600_000

/** The workers that a cluster can get: as the queue has seen them, else as their flavors and parameters promise. */
export function workerShapes(sight: ShapeSight, shapes: SeenShapes): readonly WorkerShape[] {
  const { services, clouds } = sight.definition
  return scalableServices(services)
    .filter(({ max }) => max > 0)
    .flatMap((service) =>
      clouds
        .filter(({ max }) => max !== 0)
        .map(({ name: cloud, max = service.max }) => {
          const expected = expectedOf(service.name, cloud, sight)
          const known = shapes.get(`${service.name} ${cloud}`)
          const seen = known?.expected === JSON.stringify(expected) ? known.seen : undefined
          return { service, cloud, most: Math.min(max, service.max), ...(seen ?? expected) }
        }),
    )
}

/** Takes note of the memory and the features of the workers in a queue. */
export function nextSeenShapes(
  before: SeenShapes,
  workers: readonly QueueWorker[],
  sight: ShapeSight & Pick<HeadSight, 'now'>,
): SeenShapes {
  const telling = workers.filter(({ memoryMiB, features }) => memoryMiB !== undefined || features !== undefined)
  if (telling.length === 0 && before.size === 0) return before
  const present = Map.groupBy(telling, ({ service, cloud }) => `${service} ${cloud}`)
  const keys = new Set([...before.keys(), ...present.keys()])
  return new Map(
    Array.from(keys, (key) => {
      const [service = '', cloud = ''] = key.split(' ')
      return [key, nextSeenShape(before.get(key), present.get(key) ?? [], expectedOf(service, cloud, sight), sight.now)]
    }),
  )
}

function nextSeenShape(
  before: SeenShape | undefined,
  workers: readonly QueueWorker[],
  promised: Equipment,
  now: number,
): SeenShape {
  const expected = JSON.stringify(promised)
  const places = workers.map(({ slot }) => slot)
  if (before !== undefined && before.expected !== expected) return { expected, older: places, seen: undefined }
  const older = before?.older.filter((slot) => places.includes(slot)) ?? []
  const newer = workers.filter(({ slot }) => !older.includes(slot))
  if (newer.length > 0) {
    const former = before?.emptySince === undefined ? before?.seen : undefined
    return { expected, older, seen: equipmentOf(newer, promised, former) }
  }
  const { seen, emptySince = now } = before ?? {}
  const isOld = seen !== undefined && now - emptySince >= TRY_AGAIN_MS
  return { expected, older, emptySince, seen: isOld ? atLeast(promised, seen) : seen }
}

/**
 * What the next worker will have. A feature that nobody has promised counts only as long as all have had it: else workers would
 * be started without end for one that a single host has.
 *
 * @param former - by the last look, if there were workers then
 */
function equipmentOf(workers: readonly QueueWorker[], promised: Equipment, former: Equipment | undefined): Equipment {
  const sizes = workers.flatMap(({ memoryMiB }) => memoryMiB ?? [])
  const shown = workers.map(({ features = promised.features }) => features)
  const haveAll = (feature: string) => [...shown, former?.features ?? [feature]].every((all) => all.includes(feature))
  return {
    memoryMiB: sizes.length === 0 ? promised.memoryMiB : Math.max(...sizes),
    features: [...new Set(shown.flat())].filter((one) => promised.features.includes(one) || haveAll(one)).sort(),
  }
}

function atLeast(promised: Equipment, seen: Equipment): Equipment {
  return {
    memoryMiB: promised.memoryMiB === undefined ? undefined : Math.max(promised.memoryMiB, seen.memoryMiB ?? 0),
    features: [...new Set([...promised.features, ...seen.features])].sort(),
  }
}

/** A definition names the least size only: the agent of the cloud knows which flavor was chosen. */
function expectedOf(name: string, cloud: string, { definition, clouds }: ShapeSight): Equipment {
  const service = definition.services.find((one) => one.name === name)
  const chosen = clouds.get(cloud)?.answer.services.find((one) => one.service === name)
  const memoryMiB = chosen?.memoryMiB ?? service?.flavor?.memoryMiB
  return {
    memoryMiB: memoryMiB === undefined ? undefined : Math.floor(memoryMiB * MEMORY_FOR_JOBS),
    features: [...new Set([cloud, ...featuresOf(service)])].sort(),
  }
}

/** As the ready contexts for workers take them. */
function featuresOf(service: ClusterService | undefined): readonly string[] {
  const { features = '' } = service?.parameters ?? {}
  return String(features).match(/[^\s,]+/g) ?? []
}
