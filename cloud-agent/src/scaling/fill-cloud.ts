import type { ClusterService } from '@muster/protocol/wire/clusters.ts'
import type { ScaleTarget } from '@muster/protocol/wire/scaling.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import type { EventBook } from '../exchange/event-book.ts'
import type { OfferWatch } from '../exchange/offer-watch.ts'
import type { Keeper } from '../keeper/keeper.ts'
import { placesOf } from '../places/ledger.ts'
import { endingOf, isServing, type Place } from '../places/place.ts'
import { fizzleMsOf } from './fizzles.ts'
import type { ScalingTargets } from './scaling-targets.ts'
import { decideVacuum } from './vacuum.ts'

/** What filling a cloud depends on. */
export interface FillingDeps {
  readonly clock: Clock
  readonly keeper: Pick<Keeper, 'tell' | 'ledger' | 'isLost'>
  readonly scaling: Pick<ScalingTargets, 'of' | 'take' | 'fizzles'>
  readonly offers: Pick<OfferWatch, 'current'>
  readonly events: Pick<EventBook, 'add'>
}

/** Decides how many machines the services without a queue have here: no head does it, and no other cloud is asked. */
export function fillCloud(deployment: Deployment, deps: FillingDeps): void {
  const { cluster, definition } = deployment
  const services = definition.services.filter(({ vacuum }) => vacuum === true)
  if (services.length === 0) return
  const { clock, keeper, scaling, events } = deps
  const names = new Set(services.map(({ name }) => name))
  endStopped(placesOf(keeper.ledger(), cluster), names, keeper)
  const now = clock.now()
  const before = scaling.of(cluster)
  const targets = services.map((service) => targetOf(service, deployment, deps))
  scaling.take(cluster, { generation: before?.generation ?? 0, at: now, targets })
  for (const { service, count, why } of targets) {
    const former = before?.targets.find((one) => one.service === service)?.count ?? 0
    if (former === count) continue
    const text = `${count} of ${service} here instead of ${former}: ${why.join('; ')}`
    events.add({ cluster, at: isoTime(now), text, isTrouble: false })
  }
}

/** Machines that find no work switch themselves off, and nobody will switch them on again. */
function endStopped(places: readonly Place[], services: ReadonlySet<string>, keeper: Pick<Keeper, 'tell'>): void {
  for (const place of places) {
    if (!services.has(place.slot.service) || !isServing(place) || place.stoppedSince === undefined) continue
    keeper.tell({ type: 'place', news: { place: place.name, event: { type: 'end', ending: endingOf('stopped') } } })
  }
}

function targetOf(service: ClusterService, deployment: Deployment, deps: FillingDeps): ScaleTarget {
  const { cluster, cloud, definition, leaving } = deployment
  const { name } = service
  if (leaving.includes(cloud)) return { service: name, count: 0, idle: [], why: ['its owner leaves this cloud'] }
  const now = deps.clock.now()
  const ledger = deps.keeper.ledger()
  const all = placesOf(ledger, cluster).filter((place) => !deps.keeper.isLost(place))
  const others = all.filter((place) => place.slot.service !== name && isServing(place)).length
  const allowed = (definition.clouds.find((one) => one.name === cloud)?.max ?? Infinity) - others
  const { count, why } = decideVacuum({
    places: all.filter((place) => place.slot.service === name),
    most: Math.max(0, Math.min(allowed, shareOf(service, deployment))),
    room: deps.offers.current()?.room.instances,
    fizzleMs: fizzleMsOf(service),
    fizzle: deps.scaling.fizzles.of(cluster, name),
    now,
  })
  return { service: name, count, idle: [], why: [why] }
}

/** The part of a service's `max` that falls to this cloud by its weight: together, the clouds never have more. */
export function shareOf(
  { max = 0 }: Pick<ClusterService, 'max'>,
  { definition, cloud, leaving }: Pick<Deployment, 'definition' | 'cloud' | 'leaving'>,
): number {
  const used = definition.clouds.filter((one) => one.max !== 0 && !leaving.includes(one.name))
  const weightOf = (clouds: typeof used) => clouds.reduce((sum, { weight = 1 }) => sum + weight, 0)
  const index = used.findIndex(({ name }) => name === cloud)
  const all = weightOf(used)
  if (index < 0 || all === 0) return 0
  const until = (end: number) => Math.ceil((max * weightOf(used.slice(0, end))) / all)
  return until(index + 1) - until(index)
}
