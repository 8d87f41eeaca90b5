import type { ClusterCloud } from '@muster/protocol/wire/clusters.ts'
import type { ScaleAnswer, ScaleState } from '@muster/protocol/wire/scaling.ts'
import type { HeadSight } from './decide-machines.ts'
import type { WorkerShape } from './worker-shapes.ts'

/** A cloud has refused further machines of a service for want of room. */
interface Ceiling {
  /** Those that it had then. */
  readonly machines: number
  /** The most that its quota seemed to allow then; 0 when it tells none. */
  readonly most: number
  /** Epoch milliseconds. */
  readonly at: number
}

/** By `SERVICE CLOUD`. They outlast the refusals, which end when workers leave: else those would be started again at once. */
export type Ceilings = ReadonlyMap<string, Ceiling>

type RoomSight = Pick<HeadSight, 'now' | 'definition' | 'clouds'>

/** Many clouds do not tell when they have more room: after this time they are tried again. */
const TRY_AGAIN_MS = 3_600_000

/** Takes note of clouds that are full, and forgets those that may have more room by now. */
export function nextCeilings(before: Ceilings, { now, clouds }: RoomSight): Ceilings {
  const next = new Map<string, Ceiling>()
  for (const [cloud, { at, answer }] of clouds) {
    for (const { service, most = 0, fullWith, live } of answer.services) {
      if (fullWith === undefined && before.size === 0) continue
      const key = `${service} ${cloud}`
      const former = before.get(key)
      // What a cloud tells is too low for a moment while machines come and go.
      const known =
        fullWith === undefined ? former : { machines: fullWith, most: Math.max(most, former?.most ?? 0), at }
      if (known === undefined || now - known.at >= TRY_AGAIN_MS) continue
      const hasGrown = live > known.machines || most > known.most
      if (!hasGrown) next.set(key, known)
    }
  }
  return next
}

/** The same shapes, each with the number of such workers that its cloud can have at once now. */
export function withRoom(shapes: readonly WorkerShape[], sight: RoomSight, ceilings: Ceilings): readonly WorkerShape[] {
  const { clouds, services } = sight.definition
  const fixed = services.reduce((sum, { kind, count = 1 }) => sum + (kind === 'per-cloud' ? count : 0), 0)
  return shapes.map((shape) => {
    const cloud = clouds.find(({ name }) => name === shape.cloud)
    const answer = sight.clouds.get(shape.cloud)?.answer
    const state = answer?.services.find(({ service }) => service === shape.service.name)
    if (cloud === undefined || answer === undefined || state === undefined) return shape
    const ceiling = ceilings.get(`${shape.service.name} ${shape.cloud}`)
    return { ...shape, mostNow: Math.min(shape.most, mostNow(cloud, answer, state, { ceiling, fixed })) }
  })
}

/** @param known - `fixed` are the machines that a closed cloud needs before any worker */
function mostNow(
  { max = Number.POSITIVE_INFINITY }: ClusterCloud,
  { machines, phase, isLeaving }: ScaleAnswer,
  { live, coming, drained, fullWith, most = Number.POSITIVE_INFINITY }: ScaleState,
  { ceiling, fixed }: { readonly ceiling: Ceiling | undefined; readonly fixed: number },
): number {
  if (isLeaving === true) return live
  const present = live + coming
  // While all of those workers are still there, it costs nothing to ask for one more.
  const isCapped = ceiling !== undefined && (fullWith !== undefined || present + drained < ceiling.machines)
  const byCloud = (isCapped ? Math.min(most, ceiling.machines) : most) - drained
  const byDefinition = present + max - machines
  return Math.max(present, Math.min(byCloud, byDefinition) - (phase?.state === 'closed' ? fixed : 0))
}
