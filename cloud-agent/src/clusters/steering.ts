import { machineName } from '@muster/clusters/definition/slots.ts'
import type { MeshNode } from '@muster/mesh/mesh.ts'
import type { Bell } from '@muster/runtime/async/bell.ts'
import { followBell } from '@muster/runtime/async/follow-bell.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Assignments } from '../assignments/assignments.ts'
import type { SeenInstances } from '../cloud/seen-instances.ts'
import { clusterWishOf, machinesHere } from '../deployments/cluster-wish.ts'
import type { Deployments } from '../deployments/deployments.ts'
import { type Deployment, hasOwnScaling } from '../deployments/open-deployment.ts'
import { drainSettingOf } from '../deployments/removed-services.ts'
import type { EventBook } from '../exchange/event-book.ts'
import type { OfferWatch } from '../exchange/offer-watch.ts'
import type { Keeper } from '../keeper/keeper.ts'
import { placesOf } from '../places/ledger.ts'
import { endingOf, type Place } from '../places/place.ts'
import { fillCloud } from '../scaling/fill-cloud.ts'
import { type ScalingTargets, scaleWish } from '../scaling/scaling-targets.ts'
import { deploymentInPhase } from '../scaling/spare-cloud.ts'
import { cloudStatement } from './cloud-record.ts'
import { type ClusterReadiness, clusterReadiness } from './cluster-readiness.ts'
import type { Clusters } from './clusters.ts'
import { createDependencyWatch } from './dependency-watch.ts'
import { whyDrainIsOver } from './drain-limit.ts'
import { memberNews } from './member-news.ts'
import { createOutageWatch, outageOf } from './outages.ts'
import type { ReadyElsewhere } from './ready-elsewhere.ts'
import { createSilenceWatch } from './silence-watch.ts'

/** What the steering depends on. */
export interface SteeringDeps {
  readonly clock: Clock
  /** Rings when members, deployments, places or the offer have changed. */
  readonly changed: Bell
  readonly keeper: Pick<Keeper, 'tell' | 'ledger' | 'isLost'>
  readonly clusters: Pick<Clusters, 'nodeOf'>
  readonly assignments: Pick<Assignments, 'wordOf'>
  readonly offers: Pick<OfferWatch, 'flavors' | 'current'>
  readonly seen: Pick<SeenInstances, 'cloud'>
  readonly events: Pick<EventBook, 'add'>
  readonly scaling: Pick<ScalingTargets, 'of' | 'take' | 'fizzles' | 'wishes'>
  readonly elsewhere: Pick<ReadyElsewhere, 'count'>
  readonly deployments: Pick<Deployments, 'all' | 'endOverdue'>
}

/** For what depends on time alone. */
const STEER_EVERY_MS = 10_000
/** Changes come in swarms: each machine that boots makes several. */
const GATHER_MS = 100

/** Tells the keeper of the machines what clusters want, who has joined, and who has drained for too long. */
export function createSteering(deps: SteeringDeps): Service {
  const { clock, changed, keeper } = deps
  const silenceOf = createSilenceWatch()
  const blockedBy = createDependencyWatch()
  const newsOfOutages = createOutageWatch()
  const agentSince = clock.now()

  /** Tells who has joined, and who is not heard. */
  const listen = (deployments: readonly Deployment[]) => {
    const { places, silent } = keeper.ledger()
    const byCluster = Map.groupBy(places.values(), ({ cluster }) => cluster)
    const missed = deployments.flatMap(({ cluster, definition }) => {
      const node = deps.clusters.nodeOf(cluster)
      // Without a mesh nobody can be heard, which is not their fault.
      if (node === undefined) return []
      const isWorker = (service: string) =>
        definition.services.some(({ name, kind }) => name === service && kind === 'scalable')
      const found = memberNews(node.mesh.members(), byCluster.get(cluster) ?? [], silent, isWorker)
      for (const news of found.news) keeper.tell({ type: 'place', news })
      return [found]
    })
    const [unheard, doubted] = [missed.flatMap((one) => one.unheard), missed.flatMap((one) => one.doubted)]
    keeper.tell({ type: 'silence', ...silenceOf({ unheard, doubted }, clock.now()) })
  }

  const steer = (planned: Deployment) => {
    const { cluster, isEnding } = planned
    const deployment = deploymentInPhase(planned, deps.scaling.of(cluster))
    const node = deps.clusters.nodeOf(cluster)
    // Without a mesh nobody could join, so nothing is begun; what shall end can end.
    if (node === undefined && !isEnding) return
    const readiness = clusterReadiness(deployment, node, { ledger: keeper.ledger(), assignments: deps.assignments })
    const offered = { flavors: deps.offers.flavors(), hasSpot: deps.seen.cloud.traits.hasSpot }
    const wish = clusterWishOf(deployment, offered, (service, place) => deps.elsewhere.count(cluster, service, place))
    if (!isEnding) fillCloud(deployment, deps)
    const targets = isEnding || !hasOwnScaling(deployment) ? undefined : deps.scaling.of(cluster)
    const scaled = scaleWish(wish, targets, placesOf(keeper.ledger(), cluster), clock.now())
    // Without a head nobody can choose another cloud: a worker that wants to move is replaced here.
    const retiring = hasOwnScaling(deployment) ? {} : { retiring: deps.scaling.wishes.of(cluster) }
    keeper.tell({ type: 'wish', wish: { ...scaled, ...retiring }, facts: readiness })
    if (!isEnding) tellOfBlocked(deployment, readiness)
    if (node !== undefined) publish(deployment, node, readiness)
  }

  const tellOfBlocked = (deployment: Deployment, { isReady }: ClusterReadiness) => {
    const { cluster } = deployment
    const own = placesOf(keeper.ledger(), cluster)
    for (const text of blockedBy(deployment, isReady, own, clock.now())) {
      deps.events.add({ cluster, at: isoTime(clock.now()), text, isTrouble: true })
    }
  }

  const tellOfOutages = () => {
    const { places, silent } = keeper.ledger()
    const contextOf = (place: string) => deps.assignments.wordOf(place)?.context
    const outageAt = (place: Place) =>
      outageOf(place, { silent, mesh: deps.clusters.nodeOf(place.cluster)?.mesh, contextOf })
    for (const { place, ...words } of newsOfOutages(places.values(), outageAt, clock.now())) {
      deps.events.add({ cluster: place.cluster, at: isoTime(clock.now()), machine: machineName(place.slot), ...words })
    }
  }

  const publish = ({ cluster, cloud, isEnding }: Deployment, node: MeshNode, { areFixedReady }: ClusterReadiness) => {
    const room = deps.offers.current()?.room
    node.publish(cloudStatement(keeper.ledger(), { cluster, cloud, isEnding, isReady: areFixedReady(), room }))
  }

  const endOverdue = () => {
    for (const { cluster, definition } of deps.deployments.endOverdue(clock.now())) {
      const text = `its machines end: the cluster was to run until ${definition.endsAt}`
      deps.events.add({ cluster, at: isoTime(clock.now()), text, isTrouble: false })
    }
  }

  const endDrained = () => {
    for (const place of keeper.ledger().places.values()) {
      const deployment = deps.deployments.all().get(place.cluster)
      // Its owner has replaced it elsewhere: it must not run beside the other one, whatever it does.
      const isLost = deployment !== undefined && machinesHere(deployment, place.slot.service)?.isLost === true
      if (!isLost && place.phase !== 'draining') continue
      const service = deployment && drainSettingOf(deployment, place.slot.service)
      const heardAt = deps.assignments.wordOf(place.name)?.at
      const why = whyDrainIsOver(place, { service, heardAt, agentSince, now: clock.now() })
      if (!isLost && why === undefined) continue
      if (why !== undefined) {
        const about = { cluster: place.cluster, at: isoTime(clock.now()), machine: machineName(place.slot) }
        deps.events.add({ ...about, text: `is being deleted: ${why}`, isTrouble: true })
      }
      const ending = place.ending ?? endingOf('unwanted')
      keeper.tell({ type: 'place', news: { place: place.name, event: { type: 'end', ending } } })
    }
  }

  return {
    name: 'steering',
    async run({ signal, ready }) {
      const turn = async () => {
        endOverdue()
        const deployments = [...deps.deployments.all().values()]
        listen(deployments)
        tellOfOutages()
        for (const deployment of deployments) steer(deployment)
        endDrained()
        ready()
        await clock.sleep(GATHER_MS, signal)
      }
      await followBell(turn, { bell: changed, everyMs: STEER_EVERY_MS, clock, signal })
    },
  }
}
