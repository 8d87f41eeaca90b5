import { queueOwner } from '@muster/clusters/autoscaler/scalable-services.ts'
import { MeshError } from '@muster/mesh/fault.ts'
import type { MemberView, MeshNode, PeerId } from '@muster/mesh/mesh.ts'
import type { Price } from '@muster/protocol/wire/clouds.ts'
import type { ClusterService, SpotWish } from '@muster/protocol/wire/clusters.ts'
import type { ScaleAnswer, ScaleRequest, ScaleState, ScaleTarget } from '@muster/protocol/wire/scaling.ts'
import type { Bell } from '@muster/runtime/async/bell.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import type { Assignments } from '../assignments/assignments.ts'
import type { CloudOffer, Flavor, Room } from '../cloud/cloud.ts'
import { clusterReadiness } from '../clusters/cluster-readiness.ts'
import { machinesHere } from '../deployments/cluster-wish.ts'
import type { Deployments } from '../deployments/deployments.ts'
import type { EventBook } from '../exchange/event-book.ts'
import type { OfferWatch } from '../exchange/offer-watch.ts'
import type { Keeper } from '../keeper/keeper.ts'
import { backoffOf, isFull, purposeOf, type Waiting } from '../places/backoffs.ts'
import { type Ledger, placesOf } from '../places/ledger.ts'
import type { CloudLimits } from '../places/limits.ts'
import { isServing, type Place } from '../places/place.ts'
import { type Usage, usageOf } from '../places/usage.ts'
import { whyWaiting } from '../places/why-waiting.ts'
import { type CountFacts, countPlaces, countUnplaced } from './count-places.ts'
import { afterAnswer, afterWord } from './evicted-workers.ts'
import { createIdleTime } from './idle-time.ts'
import { mostMachines, roomOfUser } from './most-machines.ts'
import { movingState } from './moving-state.ts'
import { createRefusedDemand, type DemandRefusal } from './refused-demand.ts'
import type { KnownTargets, ScalingTargets } from './scaling-targets.ts'
import { deploymentInPhase, phaseHere } from './spare-cloud.ts'

/** What the answer to a head depends on. */
export interface HeadQuestion extends CountFacts {
  /** Of the last answer. */
  readonly number: number
  readonly members: readonly MemberView[]
  readonly targets: ScalingTargets
  /** Of this cluster. */
  readonly places: readonly Place[]
  readonly offer: CloudOffer | undefined
  /** What the cluster's owner may still take of a shared cloud. */
  readonly ownRoom?: Room | undefined
  readonly bootLimitMs: number
  /** Why a wanted machine is not asked for now. */
  whyWaiting(place: Place): string | undefined
  /** Why none may be started of a service whose machines have this price. */
  whyHeld(service: string, price: Price | undefined): string | undefined
  /** What keeps further machines of a service from being asked for, since others have failed. */
  backoffOf(service: string): Pick<Waiting, 'since' | 'code' | 'words'> | undefined
  /** The numbers have changed. */
  onTargets(text: string, isTrouble: boolean): void
  /** The asker has no say. */
  onRefused(code: DemandRefusal, peer: PeerId): void
}

/** From where the answers to a head come. */
export interface HeadAnswersDeps {
  readonly clock: Clock
  readonly log: Log
  readonly random: Pick<Random, 'integer'>
  readonly keeper: Pick<Keeper, 'ledger' | 'isLost' | 'bootLimitMs' | 'tell'>
  readonly deployments: Pick<Deployments, 'all'>
  readonly scaling: ScalingTargets
  readonly offers: Pick<OfferWatch, 'current'>
  readonly assignments: Pick<Assignments, 'wordOf'>
  readonly power: { limits(): CloudLimits }
  readonly events: Pick<EventBook, 'add'>
  readonly changed: Bell
}

/** @throws {MeshError} refused - the asker is not the head of this cluster, or it has no machines here */
export type AnswerHead = (request: ScaleRequest, peer: PeerId) => ScaleAnswer

/** Answers have numbers from here on, drawn anew with each start: what was said before it must not count any more. */
const FIRST_NUMBERS = 2 ** 32

/** Answers the head of the cluster that this node takes part in. */
export function createHeadAnswers(node: MeshNode, deps: HeadAnswersDeps): AnswerHead {
  const { clock, keeper, deployments, scaling, offers, power, events, changed } = deps
  const { cluster } = node.mesh
  let number = deps.random.integer(FIRST_NUMBERS)
  const countIdle = createIdleTime((idleMs) => keeper.tell({ type: 'idle', cluster, idleMs }))
  const onRefused = createRefusedDemand(cluster, deps)
  return (request, peer) => {
    const deployment = deployments.all().get(cluster)
    if (deployment === undefined) throw new MeshError('refused', 'This cluster has no machines here')
    const inPhase = deploymentInPhase(deployment, scaling.of(cluster))
    const now = clock.now()
    const ledger = keeper.ledger()
    const limits = power.limits()
    const usage = lazyUsage(ledger, now, limits)
    const answer = answerHead(request, peer, {
      deployment,
      number,
      members: node.mesh.members(),
      targets: scaling,
      places: placesOf(ledger, cluster),
      offer: offers.current(),
      ownRoom: roomOfUser(limits.userOf(cluster), usage),
      isReady: clusterReadiness(inPhase, node, { ...deps, ledger }).areFixedReady(),
      isLost: keeper.isLost,
      bootLimitMs: keeper.bootLimitMs(),
      whyWaiting: (place) => whyWaiting(ledger, usage(), place, { limits, now }),
      whyHeld: (service, price) => limits.holdOf(cluster, service, price),
      backoffOf(service) {
        if (ledger.backoffs.size === 0) return undefined
        const flavor = machinesHere(deployment, service)?.flavor ?? ''
        return backoffOf(ledger.backoffs, { service: purposeOf(cluster, service), flavor }, usage().underWay, now)
      },
      now,
      onRefused,
      onTargets(text, isTrouble) {
        events.add({ cluster, at: isoTime(now), text, isTrouble })
        changed.ring()
      },
    })
    number += 1
    countIdle(scaling.of(cluster))
    // Workers that have asked to be moved wait for this news.
    if (scaling.of(cluster)?.targets.some(({ requests }) => requests !== undefined) === true) changed.ring()
    return answer
  }
}

/** Mostly nothing waits, and nothing needs to be counted. */
function lazyUsage(ledger: Ledger, now: number, { userOf }: CloudLimits): () => Usage {
  let counted: Usage | undefined
  return () => {
    counted ??= usageOf(ledger, now, userOf)
    return counted
  }
}

/** Unless the cloud says that it is full, the head is told of waits only after this time: shorter ones are the launch rate's. */
const REFUSED_AFTER_MS = 30_000
const MAX_WORDS = 1000

/**
 * Takes the numbers of a cluster's head, and tells how its services are here.
 *
 * @throws {MeshError} refused - the asker is not the head of this cluster
 */
export function answerHead(asked: ScaleRequest, peer: PeerId, question: HeadQuestion): ScaleAnswer {
  const { deployment, targets } = question
  const generation = generationOfHead(question, peer)
  const { trouble, phase } = asked
  const before = targets.of(deployment.cluster)
  // The head has decided on our last answer, or it would not know what there is now.
  const isCurrent = asked.number === question.number
  const said = isCurrent ? wordOf(asked, generation, question) : undefined
  if (said !== undefined && targets.take(deployment.cluster, said)) {
    const changes = said.targets.flatMap((target) => changeWords(target, before?.targets ?? []))
    for (const text of changes) question.onTargets(text, false)
    if (trouble !== undefined && trouble !== before?.trouble) question.onTargets(trouble, true)
    const former = phaseHere(deployment, before)
    if (phase !== undefined && former !== undefined && phase.why !== former.why) {
      question.onTargets(phase.why, phase.failures > former.failures)
    }
  } else if (said !== undefined) question.onRefused('older-generation', peer)
  const gone = asked.unheard === undefined ? [] : goneAmong(asked.unheard, question)
  const answer = answerOf(question)
  targets.changeEvicted(deployment.cluster, afterAnswer)
  return gone.length === 0 ? answer : { ...answer, gone }
}

/** What is kept of a request; undefined for one that only asks. */
function wordOf(asked: ScaleRequest, generation: number, question: HeadQuestion): KnownTargets | undefined {
  const { targets, allowances, trouble, phase, loads } = asked
  if (targets === undefined) return undefined
  const evicted = question.targets.of(question.deployment.cluster)?.evicted
  const word: KnownTargets = { generation, at: question.now, targets }
  if (allowances !== undefined) word.allowances = allowances
  if (trouble !== undefined && trouble !== '') word.trouble = trouble
  if (phase !== undefined) word.phase = phase
  if (loads !== undefined) word.loads = loads
  if (evicted !== undefined) word.evicted = afterWord(evicted, question.places)
  return word
}

/** A cloud gives the address of a machine that is gone to a new one. */
function goneAmong(addresses: readonly string[], { deployment, targets, places }: HeadQuestion): string[] {
  const taken = new Set(places.map(({ address }) => address))
  const gone = new Set(targets.gone.of(deployment.cluster))
  return addresses.filter((address) => gone.has(address) && !taken.has(address))
}

/** @throws {MeshError} refused */
function generationOfHead({ deployment, members, onRefused }: HeadQuestion, peer: PeerId): number {
  const head = members.find((member) => member.peer === peer)
  const owner = queueOwner(deployment.definition.services)
  const heads = members.filter(({ slot }) => slot.service === owner?.name)
  const latest = Math.max(...heads.map(({ slot }) => slot.generation))
  const hasQueue = head !== undefined && head.slot.service === owner?.name
  if (!hasQueue || head.slot.generation < latest) {
    onRefused(hasQueue ? 'former-head' : 'not-head', peer)
    throw new MeshError('refused', 'Only the head of this cluster says how many machines it needs')
  }
  return head.slot.generation
}

function changeWords({ service, count, why }: ScaleTarget, before: readonly ScaleTarget[]): readonly string[] {
  const former = before.find((one) => one.service === service)?.count ?? 0
  return former === count ? [] : [`the queue needs ${count} of ${service} here instead of ${former}: ${why.join('; ')}`]
}

function answerOf(question: HeadQuestion): ScaleAnswer {
  const { deployment, number, targets, places, offer, isReady, bootLimitMs } = question
  const known = targets.of(deployment.cluster)
  const phase = phaseHere(deployment, known)
  const scalable = deployment.definition.services.filter(({ kind }) => kind === 'scalable')
  const placesOfService = (service: string) => places.filter(({ slot }) => slot.service === service)
  const serving = places.filter(isServing)
  const services = scalable.map((service) => stateOf(service, placesOfService(service.name), question))
  const answer: ScaleAnswer = { number: number + 1, isReady, bootLimitMs, machines: serving.length, services }
  if (known?.allowances !== undefined) answer.allowances = known.allowances
  if (phase !== undefined) answer.phase = phase
  if (deployment.leaving.includes(deployment.cloud)) answer.isLeaving = true
  if (deployment.destination === deployment.cloud) answer.isDestination = true
  const room = offer?.room.instances
  if (room === undefined) return answer
  // Their room is still free, but not for others.
  const waiting =
    serving.filter((place) => place.phase === 'wanted').length +
    scalable.reduce((sum, { name }) => sum + countUnplaced(name, placesOfService(name), question), 0)
  return { ...answer, room: Math.max(0, room - waiting) }
}

/** @param own - the places of the service */
function stateOf(defined: ClusterService, own: readonly Place[], question: HeadQuestion): ScaleState {
  const { deployment, targets, offer, ownRoom, isLost, now } = question
  const { name: service, spot } = defined
  const backoff = question.backoffOf(service)
  const isCloudFull = backoff !== undefined && isFull(backoff)
  const isRefused = (since: number) => isCloudFull || now - since > REFUSED_AFTER_MS
  const wanted = own.filter((place) => place.phase === 'wanted' && isServing(place) && isRefused(place.since))
  const refusals = wanted.map((place) => question.whyWaiting(place))
  const refused = new Set(wanted.filter((_, index) => refusals[index] !== undefined))
  const flavor = machinesHere(deployment, service)?.flavor
  const offered = offer?.flavors.find(({ id }) => id === flavor)
  const price = meanPrice(offered, spot)
  const refusal =
    question.whyHeld(service, price) ??
    (backoff !== undefined && isRefused(backoff.since) ? `${backoff.code}: ${backoff.words}` : undefined) ??
    refusals.find((words) => words !== undefined) ??
    (flavor === undefined ? 'no flavor and image were planned for it' : undefined)
  const [known, wishes] = [targets.of(deployment.cluster), targets.wishes.of(deployment.cluster)]
  const { live, coming, draining, drained, allowed } = countPlaces(
    service,
    own,
    (place) => refused.has(place),
    question,
  )
  const moving = movingState(defined, own, { known, wishes, price, isLost, now })
  const state: ScaleState = { service, live, coming, draining, drained, allowed, ...moving }
  Object.assign(state, mostMachines(own, { rooms: [offer?.room, ownRoom], flavor: offered, isFull: isCloudFull }))
  if (price !== undefined) state.price = price.amount
  if (offered !== undefined) state.memoryMiB = Math.floor(offered.memoryMiB)
  if (refusal !== undefined) state.refusal = refusal.slice(0, MAX_WORDS)
  return state
}

/** What a machine of a service costs in the mean, as clouds are compared by it. */
function meanPrice(flavor: Flavor | undefined, spot: SpotWish | undefined): Price | undefined {
  const { price, spotPrice = price } = flavor ?? {}
  if (price === undefined || spotPrice === undefined || spot === undefined) return price
  return { ...price, amount: price.amount - spot.share * (price.amount - spotPrice.amount) }
}
