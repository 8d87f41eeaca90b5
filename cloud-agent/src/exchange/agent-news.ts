import { type CloudReport, type ClusterReport, MAX_AMENDMENTS } from '@muster/protocol/wire/cloud-agents.ts'
import { MAX_HAND_OVERS } from '@muster/protocol/wire/deployments.ts'
import { PROGRAM } from '../agent/agent-version.ts'
import type { CloudUsers } from '../agent/cloud-users.ts'
import type { Assignments } from '../assignments/assignments.ts'
import type { SeenInstances } from '../cloud/seen-instances.ts'
import type { Clusters } from '../clusters/clusters.ts'
import { outageOf } from '../clusters/outages.ts'
import { type Deployment, hasOwnScaling } from '../deployments/open-deployment.ts'
import type { Keeper } from '../keeper/keeper.ts'
import type { CloudOwner } from '../owner/cloud-owner.ts'
import type { OwnerKeyrings } from '../owner/owner-keyrings.ts'
import type { SignedUsers } from '../owner/signed-users.ts'
import { clusterCosts, toldUntil } from '../places/costs.ts'
import { budgetSpent, type CloudLimits } from '../places/limits.ts'
import { mayExist, type Place } from '../places/place.ts'
import { type Usage, usageOf } from '../places/usage.ts'
import { whyWaiting } from '../places/why-waiting.ts'
import type { ScalingTargets } from '../scaling/scaling-targets.ts'
import { phaseHere } from '../scaling/spare-cloud.ts'
import { troubleOf } from './cloud-trouble.ts'
import { clusterReport, type ReportFacts } from './cluster-report.ts'
import { clusterUse } from './cluster-use.ts'
import type { EventBook } from './event-book.ts'
import { neededReport } from './needed-report.ts'
import type { AgentNews } from './next-exchange.ts'
import type { OfferWatch } from './offer-watch.ts'
import { toWireOffer } from './wire-offer.ts'

/** From where the news of an agent comes. */
export interface NewsSources {
  readonly driver: string
  /** See `CloudReport`. */
  readonly run: string
  readonly defaultImage: string | undefined
  readonly keeper: Pick<Keeper, 'ledger'>
  readonly seen: SeenInstances
  readonly clusters: Pick<Clusters, 'addresses' | 'troubleOf' | 'nodeOf'>
  readonly assignments: Pick<Assignments, 'wordOf'>
  readonly offers: Pick<OfferWatch, 'current' | 'trouble'>
  readonly events: Pick<EventBook, 'pending'>
  readonly keyrings: Pick<OwnerKeyrings, 'seenOf'>
  readonly signedUsers: Pick<SignedUsers, 'seen' | 'version'> | undefined
  readonly owner: Pick<CloudOwner, 'id'>
  readonly scaling: Pick<ScalingTargets, 'of'>
  deployments(): ReadonlyMap<string, Deployment>
  /** Why the newest deployment of a cluster was refused. */
  refusalOf(cluster: string): string | undefined
  /** The owner's off switch, and limits. */
  readonly power: { isOn(): boolean; limits(): CloudLimits }
  readonly users: Pick<CloudUsers, 'report'>
  /** Epoch milliseconds. */
  now(): number
}

const MAX_ADDRESSES = 8
const MAX_WORDS = 1000

/** All that the coordinator is told, as it is now. */
export function collectNews(sources: NewsSources): AgentNews {
  const { keeper, seen, offers, defaultImage, power } = sources
  const deployments = [...sources.deployments().values()]
  const offer = offers.current()
  const { maxUserDataBytes, hasSpot } = seen.cloud.traits
  const ledger = keeper.ledger()
  const { places } = ledger
  const limits = power.limits()
  const facts = { defaultImage, maxUserDataBytes, hasSpot }
  const now = sources.now()
  const usage = usageOf(ledger, now, limits.userOf)
  // Each place is looked at once, however many clusters there are.
  const byCluster = Map.groupBy(places.values(), ({ cluster }) => cluster)
  return {
    report: cloudReport(sources),
    offer: offer && toWireOffer(offer, facts),
    clusters: deployments.map((deployment) =>
      reportOf(deployment, byCluster.get(deployment.cluster) ?? [], usage, sources),
    ),
    costs: deployments.flatMap(({ cluster }) =>
      clusterCosts(ledger, cluster, byCluster.get(cluster) ?? [], toldUntil(now)).map((day) => ({
        cluster,
        ...day,
      })),
    ),
    events: [...sources.events.pending()],
    isEnabled: sources.power.isOn(),
    holding: deployments.map(({ cluster, revision }) => ({ cluster, revision })),
    amendments: deployments.flatMap(({ amendment }) => amendment?.signed ?? []).slice(0, MAX_AMENDMENTS),
    handOvers: deployments
      .flatMap(({ cluster, handOvers }) => handOvers.map((handOver) => ({ cluster, handOver })))
      .slice(0, MAX_HAND_OVERS),
    keyrings: sources.keyrings.seenOf(deployments.map(({ owner }) => owner)),
    ...(sources.signedUsers === undefined ? {} : { access: sources.signedUsers.seen(), owner: sources.owner.id() }),
  }
}

function cloudReport(sources: NewsSources): CloudReport {
  const { driver, run, clusters, keeper, offers, users, signedUsers, power, now } = sources
  const ledger = keeper.ledger()
  const { account } = ledger
  return {
    driver,
    program: PROGRAM,
    run,
    addresses: clusters.addresses().slice(0, MAX_ADDRESSES),
    ...(account === undefined
      ? {}
      : { account: { id: account.id, ...(account.region === undefined ? {} : { region: account.region }) } }),
    trouble: troubleOf(ledger, offers.trouble()),
    machines: [...ledger.places.values()].filter(mayExist).length,
    users: users.report(ledger, now(), power.limits().userOf),
    ...(signedUsers === undefined ? {} : { access: signedUsers.version() }),
  }
}

/** Where the machines of a cluster are looked up. */
export type ReportSources = Pick<
  NewsSources,
  'keeper' | 'seen' | 'scaling' | 'assignments' | 'clusters' | 'refusalOf' | 'power' | 'offers' | 'now'
>

/** What there is of a cluster in this cloud. @param places - of the cluster @param usage - of the whole cloud */
export function reportOf(
  deployment: Deployment,
  places: readonly Place[],
  usage: Usage,
  sources: ReportSources,
): ClusterReport {
  const { keeper, seen, assignments, clusters, scaling } = sources
  const { cluster, revision } = deployment
  const ledger = keeper.ledger()
  const limits = sources.power.limits()
  const contextOf = (place: string) => assignments.wordOf(place)?.context
  const mesh = clusters.nodeOf(cluster)?.mesh
  const facts: ReportFacts = {
    instance: seen.instance,
    contextOf,
    outageOf: (place) => outageOf(place, { silent: ledger.silent, mesh, contextOf }),
    whyWaiting: (place) => whyWaiting(ledger, usage, place, { limits, now: sources.now() }),
  }
  const trouble = sources.refusalOf(cluster) ?? clusters.troubleOf(cluster) ?? budgetSpent(limits, usage, cluster)
  const known = hasOwnScaling(deployment) ? scaling.of(cluster) : undefined
  const needed = known?.targets.map((target) =>
    neededReport(deployment, target, sources.offers.current()?.flavors ?? [], limits),
  )
  const phase = phaseHere(deployment, known)
  const report = {
    ...clusterReport({ cluster, revision }, places, facts),
    use: clusterUse(deployment, places, known, sources.now()),
    ...(needed === undefined ? {} : { needed }),
    ...(phase === undefined ? {} : { phase }),
  }
  return trouble === undefined ? report : { ...report, trouble: trouble.slice(0, MAX_WORDS) }
}
