import type { CloudOffer, OfferedFlavor, OfferedImage, OfferedRoom, Price } from '@muster/protocol/wire/clouds.ts'
import type {
  Budget,
  ClusterCloud,
  ClusterDefinition,
  ClusterService,
  ServiceKind,
} from '@muster/protocol/wire/clusters.ts'
import type { DeployedMachines, DrainedMachines } from '@muster/protocol/wire/deployments.ts'
import { isSpareCloud } from '../autoscaler/cloud-phase.ts'
import { isSelfScaling } from '../autoscaler/scalable-services.ts'
import { unfitForBudget } from '../costs/budget.ts'
import { chooseMachine } from './choose-machine.ts'
import { type CountWish, isUsed, type MachineTarget, targetOf } from './machine-targets.ts'
import { planBudget } from './plan-budget.ts'
import { pricesOf } from './plan-prices.ts'
import { type PlannedSpot, plannedSpot } from './spot-share.ts'
import { spreadMachines, sumOf } from './spread-machines.ts'

/** What the agent of a cloud has answered, or why it has not. `limit`: what the owner of a cloud lets this account use. */
export type OfferAnswer = { readonly offer: CloudOffer; readonly limit?: string } | { readonly silence: string }

/** Machines of one service in one cloud. */
export interface PlannedMachines {
  readonly service: string
  readonly cloud: string
  /** 0 where others are enough, or where it cannot be. */
  readonly count: number
  readonly flavor: OfferedFlavor | undefined
  readonly image: OfferedImage | undefined
  /** Why there are none here, or no more. */
  readonly reason: string | undefined
  /** Undefined for services that want none. */
  readonly spot?: PlannedSpot
}

/** Where the machines of a cluster would be, before anything is paid for. */
export interface DeploymentPlan {
  /** Each service in each cloud, in the order of the definition. */
  readonly machines: readonly PlannedMachines[]
  /** For one hour, by currency; machines without a price are counted in `unpriced`. */
  readonly prices: readonly Price[]
  readonly unpriced: number
  /** What is left in each cloud that is used and answers, after this. */
  readonly rooms: readonly { readonly cloud: string; readonly room: OfferedRoom }[]
  /** Services that lack machines: nothing can be deployed while there is one. */
  readonly missing: readonly { readonly service: string; readonly count: number }[]
  /** How the machines fit the budget, in words. */
  readonly budget?: string
  /** When the machines end by themselves. */
  readonly endsAt?: string
}

/** A cluster that has machines already. */
export interface RunningCluster {
  /** By which they were chosen; undefined when another one was published since. */
  readonly definition: ClusterDefinition | undefined
  readonly machines: readonly DeployedMachines[]
  /** Those of them that take no work: they are given up first. */
  readonly drained?: Readonly<DrainedMachines> | undefined
}

/** What a plan takes into account besides definition and offers. */
export interface PlanOptions {
  /** Its machines stay where and what they are, as far as the definition allows. */
  readonly running?: RunningCluster | undefined
  /** Other numbers of machines than those of the definition. */
  readonly counts?: readonly CountWish[]
}

/** A service in one cloud, while machines are given to it. */
interface Place {
  readonly service: string
  readonly cloud: string
  readonly flavor: OfferedFlavor | undefined
  readonly image: OfferedImage | undefined
  /** Why there can be no new machines. */
  readonly reason: string | undefined
  /** Machines of this flavor and image that are there already. */
  readonly present: number
  /** Those of them that take work. */
  readonly working: number
  /** Machines of any kind that run there already: others that replace them come here first. */
  readonly before: number
  count: number
}

/** A service and all its places. */
interface ServicePlaces {
  readonly target: MachineTarget
  readonly places: readonly Place[]
}

/**
 * Plans a deployment. Machines that run stay; then come fixed services, since workers are of no use without them, then
 * workers. What belongs to the whole cluster goes where the most weight is and room is left.
 *
 * @param answers - by the name of the cloud
 * @throws {DeployError} count-refused
 */
export function planDeployment(
  definition: ClusterDefinition,
  answers: ReadonlyMap<string, OfferAnswer>,
  { running, counts = [] }: PlanOptions = {},
): DeploymentPlan {
  const { services, clouds, budget, endsAt } = definition
  const work: readonly ServicePlaces[] = services.map((service) => ({
    target: targetOf(service, clouds, running?.machines ?? [], counts),
    places: clouds.map((cloud) =>
      withinBudget(placeIn(service, cloud, answers.get(cloud.name), running), service, budget),
    ),
  }))
  const staying = work.flatMap(({ places }) => places)
  const isAllowed = (name: string) =>
    sumOf(staying.filter(({ cloud }) => cloud === name)) <
    (clouds.find((cloud) => cloud.name === name)?.max ?? Number.POSITIVE_INFINITY)
  for (const { target, places } of work) {
    spreadMachines(target, places, clouds, ({ cloud, count, working }) => count < working && isAllowed(cloud))
    spreadMachines(target, places, clouds, ({ cloud, count, present }) => count < present && isAllowed(cloud))
  }
  const rooms = new Map(clouds.map((cloud) => [cloud.name, roomOf(cloud, answers.get(cloud.name), staying, running)]))
  const hasRoomFor = ({ cloud, flavor }: Pick<Place, 'cloud' | 'flavor'>) =>
    flavor !== undefined && hasRoom(rooms.get(cloud) ?? {}, flavor)
  const takeRoom = ({ cloud, flavor }: Place, count = 1) => {
    if (flavor !== undefined) rooms.set(cloud, take(rooms.get(cloud) ?? {}, flavor, count))
  }
  const fill = (kind: ServiceKind) => {
    for (const { target, places } of work.filter((one) => one.target.kind === kind)) {
      const isFree = (place: Place) => place.reason === undefined && hasRoomFor(place)
      const takeOne = (place: Place) => takeRoom(place)
      spreadMachines(target, places, clouds, (place) => place.count < place.before && isFree(place), takeOne)
      spreadMachines(target, places, clouds, isFree, takeOne)
    }
  }
  fill('per-cloud')
  fill('singleton')
  const spares = clouds.map(({ name }) => name).filter((name) => isSpareCloud({ definition, machines: staying }, name))
  const needed = work.map((one) => withoutSpares(one, spares, takeRoom))
  fill('scalable')
  const areWorkersLater = isSelfScaling(services)
  const machines = needed.flatMap(({ target, places }) => {
    const isMissing = sumOf(places) < target.total
    const isLaterService = areWorkersLater && target.kind === 'scalable'
    const wish = services.find(({ name }) => name === target.service)
    return places.map(({ present: _present, working: _working, before: _before, ...place }): PlannedMachines => {
      const isShort = place.count < target.mostIn(place.cloud) && (isMissing || place.count === 0)
      const isFull = place.flavor !== undefined && !hasRoomFor(place)
      const isLater = isLaterService && place.count === 0 && target.mostIn(place.cloud) > 0
      const isSpare = target.kind === 'per-cloud' && spares.includes(place.cloud)
      const whyNone = isSpare ? WHY_SPARE : isLater ? whyLater(wish) : undefined
      const spot = plannedSpot(wish?.spot, place.count, answers.get(place.cloud))
      return {
        ...place,
        reason: place.reason ?? (isFull && isShort ? reasonFull(answers.get(place.cloud)) : whyNone),
        ...(spot === undefined ? {} : { spot }),
      }
    })
  })
  const missing = needed
    .map(({ target, places }) => ({ service: target.service, count: target.total - sumOf(places) }))
    .filter(({ count }) => count > 0)
  const shown = clouds.filter((cloud) => isUsed(cloud) && 'offer' in (answers.get(cloud.name) ?? {}))
  const left = shown.map(({ name }) => ({ cloud: name, room: rooms.get(name) ?? {} }))
  const plan = { machines, rooms: left, missing, ...pricesOf(machines), ...(endsAt === undefined ? {} : { endsAt }) }
  return budget === undefined ? plan : { ...plan, budget: planBudget(budget, services, plan) }
}

/** Workers whose costs cannot be counted would never be started. */
function withinBudget(place: Place, { kind }: ClusterService, budget: Budget | undefined): Place {
  const isWorker = kind === 'scalable' && place.flavor !== undefined && place.reason === undefined
  return isWorker ? { ...place, reason: unfitForBudget(budget, place.flavor.price) } : place
}

const WHY_SPARE = 'starts when jobs find no room in other clouds'

function whyLater(service: ClusterService | undefined): string {
  return service?.vacuum === true ? 'machines come as long as they find work' : 'machines come when jobs wait'
}

/** A service and its places, with none in clouds that are not used yet. */
function withoutSpares(
  { target, places }: ServicePlaces,
  spares: readonly string[],
  takeRoom: (place: Place, count: number) => void,
): ServicePlaces {
  if (target.kind !== 'per-cloud') return { target, places }
  for (const place of places.filter(({ cloud }) => spares.includes(cloud))) {
    takeRoom(place, -place.count)
    place.count = 0
  }
  const total = target.total - spares.reduce((sum, cloud) => sum + target.mostIn(cloud), 0)
  return {
    target: { ...target, total, mostIn: (cloud) => (spares.includes(cloud) ? 0 : target.mostIn(cloud)) },
    places,
  }
}

function reasonFull(answer: OfferAnswer | undefined): string {
  const limit = answer !== undefined && 'limit' in answer ? `: ${answer.limit}` : ''
  return `there is no room left${limit}`
}

function placeIn(
  service: ClusterService,
  { name: cloud }: ClusterCloud,
  answer: OfferAnswer | undefined,
  running: RunningCluster | undefined,
): Place {
  const old = running?.machines.find((one) => one.service === service.name && one.cloud === cloud && one.count > 0)
  const here = { service: service.name, cloud, count: 0, before: old?.count ?? 0 }
  const drained = running?.drained?.filter((one) => one.service === service.name && one.cloud === cloud).length ?? 0
  const stay = (present: number) => ({ present, working: Math.max(0, present - drained) })
  const before = running?.definition?.services.find(({ name }) => name === service.name)
  const reason = answer === undefined ? 'it has no agent' : 'silence' in answer ? answer.silence : undefined
  const offer = answer !== undefined && 'offer' in answer ? answer.offer : undefined
  // A cheaper flavor or a newer image is no reason to replace machines that work.
  const isAsBefore = before !== undefined && wishAt(before, cloud) === wishAt(service, cloud)
  if (old !== undefined && (offer === undefined || isAsBefore)) {
    return { ...here, ...knownMachine(old, offer), ...stay(old.count), reason }
  }
  if (offer === undefined) return { ...here, flavor: undefined, image: undefined, ...stay(0), reason }
  const choice = chooseMachine(service, cloud, offer)
  if ('refusal' in choice) return { ...here, flavor: undefined, image: undefined, ...stay(0), reason: choice.refusal }
  const isSame = old?.flavor === choice.flavor.id && old.image === choice.image.id
  return { ...here, ...choice, ...stay(isSame ? old.count : 0), reason: undefined }
}

/** Flavor and image of machines that run; what is no longer offered is known by its id only. */
function knownMachine({ flavor, image }: DeployedMachines, offer: CloudOffer | undefined) {
  return {
    flavor: offer?.flavors.find(({ id }) => id === flavor) ?? {
      ...{ id: flavor, name: flavor, tags: [] },
      ...{ cpus: 0, memoryMiB: 0 },
    },
    image: offer?.images.find(({ id }) => id === image) ?? { id: image, name: image, tags: [] },
  }
}

/** All that decides which machine a service gets in a cloud. */
function wishAt({ flavor = {}, image = {} }: ClusterService, cloud: string): string {
  const { names: flavors, cpus, memoryMiB, diskGiB, tags = [] } = flavor
  const { names: images, cernvm } = image
  return JSON.stringify([flavors?.[cloud], cpus, memoryMiB, diskGiB, tags, images?.[cloud], cernvm, image.tags ?? []])
}

/** Room for further machines: what is free, and what those leave that do not stay. */
function roomOf(
  { name, max }: ClusterCloud,
  answer: OfferAnswer | undefined,
  places: readonly Place[],
  running: RunningCluster | undefined,
): OfferedRoom {
  if (answer === undefined || 'silence' in answer) return {}
  const { room, flavors } = answer.offer
  const here = places.filter(({ cloud }) => cloud === name)
  let free = room
  for (const old of running?.machines.filter(({ cloud }) => cloud === name) ?? []) {
    const isSame = (place: Place) =>
      place.service === old.service && place.flavor?.id === old.flavor && place.image?.id === old.image
    const flavor = flavors.find(({ id }) => id === old.flavor)
    const leaving = old.count - (here.find(isSame)?.count ?? 0)
    if (flavor !== undefined) free = take(free, flavor, -leaving)
  }
  const allowed = (max ?? Number.POSITIVE_INFINITY) - sumOf(here)
  const instances = Math.min(allowed, free.instances ?? Number.POSITIVE_INFINITY)
  return Number.isFinite(instances) ? { ...free, instances } : free
}

function hasRoom({ instances = 1, cpus, memoryMiB }: OfferedRoom, flavor: OfferedFlavor): boolean {
  return instances >= 1 && (cpus ?? flavor.cpus) >= flavor.cpus && (memoryMiB ?? flavor.memoryMiB) >= flavor.memoryMiB
}

function take({ instances, cpus, memoryMiB }: OfferedRoom, flavor: OfferedFlavor, count = 1): OfferedRoom {
  return {
    ...(instances === undefined ? {} : { instances: instances - count }),
    ...(cpus === undefined ? {} : { cpus: cpus - count * flavor.cpus }),
    ...(memoryMiB === undefined ? {} : { memoryMiB: memoryMiB - count * flavor.memoryMiB }),
  }
}
