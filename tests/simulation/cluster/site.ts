import type { CloudOffer } from '@muster/cloud-agent/cloud/cloud.ts'
import { isServiceReady } from '@muster/cloud-agent/clusters/readiness.ts'
import { clusterWishOf } from '@muster/cloud-agent/deployments/cluster-wish.ts'
import type { Deployment } from '@muster/cloud-agent/deployments/open-deployment.ts'
import type { ClusterWish, ServiceWish } from '@muster/cloud-agent/places/change-places.ts'
import { placesOf } from '@muster/cloud-agent/places/ledger.ts'
import { DEFAULT_LIMITS } from '@muster/cloud-agent/places/limits.ts'
import type { Place } from '@muster/cloud-agent/places/place.ts'
import { DEFAULT_SILENCE_LIMIT_MS, isLost } from '@muster/cloud-agent/places/silence.ts'
import { type AnswerHead, createHeadAnswers } from '@muster/cloud-agent/scaling/answer-head.ts'
import { withPlaceChange } from '@muster/cloud-agent/scaling/evicted-workers.ts'
import {
  isFresh,
  openScalingTargets,
  type ScalingTargets,
  scaleWish,
} from '@muster/cloud-agent/scaling/scaling-targets.ts'
import { deploymentInPhase } from '@muster/cloud-agent/scaling/spare-cloud.ts'
import type { MissingProtection } from '@muster/cloud-agent/simulator/missing-protection.ts'
import type { CloudLies } from '@muster/cloud-agent/simulator/simulated-cloud.ts'
import { CLUSTER, World } from '@muster/cloud-agent/simulator/world.ts'
import type { MemberView, MeshNode } from '@muster/mesh/mesh.ts'
import { isSameJson } from '@muster/protocol/encoding/json.ts'
import type { MoveWish } from '@muster/protocol/wire/assignments.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import type { CloudPhase } from '@muster/protocol/wire/scaling.ts'
import { createBell } from '@muster/runtime/async/bell.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { createSameItems } from './same-list.ts'

const SIZE = { flavor: 'small', cpus: 4, memoryMiB: 4096 }
const BOOT_LIMIT_MS = 900_000

/** What a site depends on. */
export interface SiteOptions {
  readonly name: string
  readonly clock: Clock
  /** By how much the clock of its agent is ahead of that one. */
  readonly aheadMs: number
  readonly random: Random
  readonly definition: ClusterDefinition
  readonly home: string
  readonly seed: number
  readonly lies: CloudLies
  readonly missing: MissingProtection | undefined
  /** The members that its agent hears. */
  readonly heard: () => readonly MemberView[]
  /** Takes a protection out of what the agent remembers of the head's word. */
  readonly changeTargets: (targets: ScalingTargets) => ScalingTargets
}

/** One cloud of a cluster: a cloud that lies, and all that its real agent decides. */
export interface Site {
  readonly name: string
  readonly world: World
  readonly aheadMs: number
  readonly answer: AnswerHead
  /** When its agent has taken a word of the head last, by its own clock. */
  headSpokeAt(): number | undefined
  /** A machine that has joined, as others see it who know all about it. */
  memberOf(place: Place): MemberView
  /** Those that others can hear; the same array until one of them changes. */
  members(): readonly MemberView[]
  /** The same without workers. */
  fixedMembers(): readonly MemberView[]
  /** Lets the agent take one step. @param deaths - part of the steps in which it is killed */
  step(deaths: number): void
  /** Its owner wants the workers to go to other clouds. */
  leave(): void
  /** A worker asks to be moved, or takes that back. */
  hearWish(place: Place, wish: MoveWish | undefined): void
  /** @param amount - euros for an hour of one machine */
  setPrice(amount: number): void
}

export function createSite(options: SiteOptions): Site {
  const { name, seed, lies, missing, definition, aheadMs } = options
  const world = new World(seed, lies, missing)
  world.name = name
  world.now += aheadMs
  const facts = createMemoryFacts()
  const leaving: string[] = []
  const deployment = { ...deploymentOf(options), leaving }
  let offer: CloudOffer | undefined
  const start = () =>
    startAgent(options, { world, deployment, offer: () => offer }, options.changeTargets(openScalingTargets(facts)))
  let [agent, deaths] = [start(), world.deaths]
  world.isReady = (service) => agent.isReady(service)
  const heard = createHeardMembers(world, (place) => memberOf(place, definition))
  world.onChange = (change) => {
    const { scaling } = agent
    const before = scaling.of(CLUSTER)
    scaling.changeEvicted(CLUSTER, (evicted) => withPlaceChange(evicted, change, definition))
    scaling.gone.learn(change, definition.services)
    if (scaling.of(CLUSTER) !== before) world.wishes = agent.wishes()
  }
  return {
    ...{ name, world, aheadMs },
    answer: (request, peer) => agent.answer(request, peer),
    headSpokeAt: () => agent.scaling.of(CLUSTER)?.at,
    memberOf: (place) => memberOf(place, definition),
    members: () => heard().all,
    fixedMembers: () => heard().fixed,
    leave: () => void leaving.push(name),
    hearWish(place, wish) {
      const service = () => definition.services.find((one) => one.name === place.slot.service)
      agent.scaling.wishes.hear(place, wish, { service, places: () => placesOf(world.ledger, CLUSTER), now: world.now })
    },
    setPrice(amount) {
      const flavor = { ...SIZE, id: SIZE.flavor, name: SIZE.flavor, diskGiB: undefined, tags: [] }
      const room = { instances: undefined, cpus: undefined, memoryMiB: undefined }
      offer = { flavors: [{ ...flavor, price: { amount, currency: 'EUR' } }], images: [], room }
    },
    step(part) {
      world.wishes = agent.wishes()
      world.run(1, part)
      if (world.deaths > deaths) [agent, deaths] = [start(), world.deaths]
    },
  }
}

/** @returns the members of a cloud that others can hear; everybody asks in each step, and mostly nothing has changed */
function createHeardMembers(world: World, viewOf: (place: Place) => MemberView) {
  const views = new WeakMap<Place, MemberView>()
  const [sameAll, sameFixed] = [createSameItems<MemberView>(), createSameItems<MemberView>()]
  let heard = { all: sameAll([]), fixed: sameFixed([]) }
  let [ledger, heardAt] = [world.ledger, 0]
  const knownViewOf = (place: Place) => {
    const view = views.get(place) ?? viewOf(place)
    views.set(place, view)
    return view
  }
  return () => {
    if (ledger !== world.ledger || heardAt < world.changedAt) {
      ledger = world.ledger
      const places = [...ledger.places.values()].filter((place) => place.phase !== 'deleting' && world.isMember(place))
      const all = sameAll(places.map(knownViewOf))
      if (all !== heard.all) heard = { all, fixed: sameFixed(all.filter(({ role }) => role !== 'worker')) }
    }
    heardAt = world.now
    return heard
  }
}

/** What outlives an agent besides its journal. */
interface Surroundings {
  readonly world: World
  readonly deployment: Deployment
  readonly offer: () => CloudOffer | undefined
}

/** What an agent has in its memory; the rest is in its journal. */
function startAgent(
  { clock: trueClock, aheadMs, random, heard }: SiteOptions,
  { world, deployment, offer }: Surroundings,
  scaling: ScalingTargets,
) {
  const clock: Clock = { ...trueClock, now: () => trueClock.now() + aheadMs }
  const node = { mesh: { cluster: CLUSTER, members: heard, resolve: () => [] } } as unknown as MeshNode
  let inPhase: { readonly phase: CloudPhase | undefined; readonly deployment: Deployment } | undefined
  const present = () => {
    const known = scaling.of(CLUSTER)
    if (inPhase === undefined || !isSameJson(inPhase.phase, known?.phase)) {
      inPhase = { phase: known?.phase, deployment: deploymentInPhase(deployment, known) }
    }
    return inPhase.deployment
  }
  let planned: { readonly deployment: Deployment; readonly wish: ClusterWish } | undefined
  const wishOf = (current: Deployment) => {
    if (planned?.deployment !== current) {
      planned = { deployment: current, wish: clusterWishOf(current, { flavors: [SIZE], hasSpot: true }, () => 0) }
    }
    return planned.wish
  }
  /** What the last wishes were made from. */
  let basis: readonly unknown[] = []
  let wishes: ClusterWish['services'] = []
  return {
    scaling,
    answer: createHeadAnswers(node, {
      ...{ clock, random, log: silentLog },
      keeper: {
        ledger: () => world.ledger,
        isLost: (place) => isLost(world.ledger, place, { now: clock.now(), silenceLimitMs: DEFAULT_SILENCE_LIMIT_MS }),
        bootLimitMs: () => BOOT_LIMIT_MS,
        tell: () => undefined,
      },
      deployments: { all: () => new Map([[CLUSTER, deployment]]) },
      scaling,
      offers: { current: offer },
      assignments: { wordOf: () => undefined },
      power: { limits: () => DEFAULT_LIMITS },
      events: { add: () => undefined },
      changed: createBell(),
    }),
    isReady: (service: string) =>
      isServiceReady(present(), service, { members: heard(), resolve: () => [], isUnfinished: () => false }),
    /** The same array as long as nothing else is wished. */
    wishes() {
      const known = scaling.of(CLUSTER)
      const now = clock.now()
      const next = [known, world.ledger.places, isFresh(known?.at ?? 0, now)]
      if (next.every((one, index) => one === basis[index])) return wishes
      basis = next
      const { services } = scaleWish(wishOf(present()), known, placesOf(world.ledger, CLUSTER), now)
      if (services.length !== wishes.length || !services.every((one, at) => isSameWish(one, wishes[at])))
        wishes = services
      return wishes
    },
  }
}

function isSameWish(one: ServiceWish, other: ServiceWish | undefined): boolean {
  // A set has no JSON.
  return one === other || (isSameJson(one, other) && isSameJson([...(one.idle ?? [])], [...(other?.idle ?? [])]))
}

function memberOf({ slot, phase, peer = '', address }: Place, { services }: ClusterDefinition): MemberView {
  const service = services.find(({ name }) => name === slot.service)
  const fixedRole = service?.demand === undefined ? 'fixed' : 'demand-owner'
  return {
    peer,
    isSelf: false,
    role: service?.kind === 'scalable' ? 'worker' : fixedRole,
    slot,
    status: 'alive',
    isDraining: phase === 'draining',
    heardAgoMs: 0,
    connection: undefined,
    address,
    program: undefined,
    certificateExpiresAt: undefined,
  }
}

function deploymentOf({ definition, name, home }: SiteOptions): Deployment {
  const machines = definition.services.flatMap(({ name: service, kind, count = 1 }) =>
    definition.clouds.map((cloud) => {
      const isThere = kind === 'per-cloud' || (kind === 'singleton' && cloud.name === home)
      return { service, cloud: cloud.name, count: isThere ? count : 0, flavor: SIZE.flavor, image: 'debian' }
    }),
  )
  return {
    ...{ cluster: CLUSTER, name: 'farm', owner: 'acc_1', login: 'alice', keyring: undefined, signedAt: 0, revision: 1 },
    groups: [],
    ...{ isEnding: false, definition, definitionVersion: 1, signedDefinition: '', document: '', cloud: name, machines },
    ...{ drained: [], isPaused: false, leaving: [], parcel: undefined, amendment: undefined, handOvers: [] },
  }
}

/** The facts of a journal, which outlive the agent. */
function createMemoryFacts(): Parameters<typeof openScalingTargets>[0] {
  const facts = new Map<string, unknown>()
  return {
    factOf: (name) => facts.get(name),
    factNames: (prefix) => [...facts.keys()].filter((name) => name.startsWith(prefix)),
    saveFact: (name, value) => void facts.set(name, value),
    removeFact: (name) => void facts.delete(name),
  }
}
