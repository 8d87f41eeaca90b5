import { machineName } from '@muster/clusters/definition/slots.ts'
import type { NetworkHost } from '@muster/mesh/mesh.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { type Bell, createBell } from '@muster/runtime/async/bell.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { type Assignments, createAssignments } from '../assignments/assignments.ts'
import { type ContextNotices, openContextNotices } from '../assignments/context-notices.ts'
import type { Cloud } from '../cloud/cloud.ts'
import { rememberInstances, type SeenInstances } from '../cloud/seen-instances.ts'
import { type BudgetWatch, createBudgetWatch } from '../clusters/budget-watch.ts'
import type { Clusters } from '../clusters/clusters.ts'
import { createHandovers, type Handovers } from '../clusters/handovers.ts'
import { whyHeld } from '../clusters/hold.ts'
import { roomFor } from '../clusters/homeless.ts'
import { answerQuestion } from '../consoles/answer-question.ts'
import { createConsoleOf } from '../consoles/console-of.ts'
import { createFreshQuestions } from '../consoles/fresh-questions.ts'
import { type Deployments, openDeployments } from '../deployments/deployments.ts'
import type { Recipient } from '../deployments/open-deployment.ts'
import { reportOf } from '../exchange/agent-news.ts'
import { type EventBook, openEventBook } from '../exchange/event-book.ts'
import { createOfferWatch, type OfferWatch } from '../exchange/offer-watch.ts'
import { eventOfWord } from '../exchange/place-event.ts'
import type { Journal } from '../journal/journal.ts'
import { createKeeper, type Keeper } from '../keeper/keeper.ts'
import { type CloudOwner, openCloudOwner } from '../owner/cloud-owner.ts'
import { type AskColleague, createAskColleague } from '../owner/colleagues.ts'
import { createOrderDesk, type OrderDesk } from '../owner/order-desk.ts'
import { type OwnerKeyrings, openOwnerKeyrings } from '../owner/owner-keyrings.ts'
import { openSignedUsers, type SignedUsers, withSigned } from '../owner/signed-users.ts'
import { clusterCosts } from '../places/costs.ts'
import { evictionNews } from '../places/eviction-news.ts'
import { placesOf } from '../places/ledger.ts'
import type { CloudLimits } from '../places/limits.ts'
import { usageOf } from '../places/usage.ts'
import { answerMover } from '../scaling/answer-mover.ts'
import { openScalingTargets, type ScalingTargets } from '../scaling/scaling-targets.ts'
import type { AgentKeys } from './agent-keys.ts'
import type { AgentSettings, ChosenDriver } from './agent-settings.ts'
import { type CloudUsers, openCloudUsers } from './cloud-users.ts'
import { type CoordinatorMesh, createCoordinatorMesh } from './coordinator-mesh.ts'
import { type Enrollment, markOf } from './enrollment.ts'
import { createKeeperHooks } from './keeper-hooks.ts'
import { openClusters } from './open-clusters.ts'
import { openPowerSwitch, type PowerSwitch } from './power-switch.ts'

/** What an agent is made of. */
export interface AgentDeps {
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly settings: AgentSettings & { readonly driver: ChosenDriver }
  readonly enrollment: Enrollment
  readonly keys: AgentKeys
  readonly cloud: Cloud
  readonly journal: Journal
  /** Of the cloud, for the meshes of its clusters. */
  readonly folder: string
  /** Without a token. */
  readonly api: ApiClient
  /** @param relays - see `openHost` */
  openHost(relays: () => readonly string[]): Promise<NetworkHost>
}

/** The parts of a running agent; each tells the others by ringing `changed`. */
export interface AgentParts {
  readonly changed: Bell
  readonly seen: SeenInstances
  readonly events: EventBook
  readonly deployments: Deployments
  readonly keeper: Keeper
  readonly notices: ContextNotices
  readonly assignments: Assignments
  readonly scaling: ScalingTargets
  readonly clusters: Clusters
  readonly offers: OfferWatch
  readonly coordinator: CoordinatorMesh
  readonly power: PowerSwitch
  readonly keyrings: OwnerKeyrings
  /** Undefined when the settings forbid them. */
  readonly signedUsers: SignedUsers | undefined
  readonly owner: CloudOwner
  /** Answers a signed question for the console of a machine; undefined when it is none. */
  answerConsole(question: string, signal: AbortSignal): Promise<string | undefined>
  /** Why the newest deployment of a cluster was refused, by cluster. */
  readonly refusals: Map<string, string>
  readonly ask: AskColleague
  readonly budgets: BudgetWatch
  readonly handovers: Handovers
  readonly desk: OrderDesk
  readonly users: CloudUsers
  /** On everything that this agent makes at the cloud. */
  readonly mark: string
}

/** Puts an agent together from what its journal says. Nothing runs yet. @throws {JournalError} damaged */
export async function createAgentParts(deps: AgentDeps): Promise<AgentParts> {
  const { clock, log, journal, enrollment } = deps
  const changed = createBell()
  const seen = rememberInstances(deps.cloud, changed.ring)
  const onFault = (error: unknown) => log.error({ error }, 'cannot write an event into the journal')
  const events = openEventBook(journal.events, onFault, clock.now())
  const { owner, keyrings, signedUsers, users } = openUsers(deps)
  const userOf = (cluster: string) => users.userOf(deployments.all().get(cluster))
  const holdOf: CloudLimits['holdOf'] = (cluster, service, price) => {
    const deployment = deployments.all().get(cluster)
    return deployment && whyHeld(deployment, service, price, parts)
  }
  const power = openPowerSwitch(journal, { ...deps.settings.limits, userOf, holdOf })
  const mark = markOf(enrollment.agent)
  const coordinator = createCoordinatorMesh(deps.api, journal, log)
  const scaling = openScalingTargets(journal)
  const deployments: Deployments = await openDeployments({
    journal,
    recipient: recipientOf(deps),
    users,
    log,
    onChange(cluster) {
      keyrings.takeFrom(deployments.all().get(cluster))
      const isDeployed = deployments.all().has(cluster)
      if (isDeployed) scaling.tryAgain(cluster)
      else scaling.forget(cluster)
      parts.keeper.tell({ type: isDeployed ? 'deployed' : 'ended', cluster })
      changed.ring()
    },
  })
  // The disk may have been full when they came.
  for (const deployment of deployments.all().values()) keyrings.takeFrom(deployment)
  const base = { changed, seen, events, power, users, owner, mark, coordinator }
  const notices = openContextNotices(journal)
  const shared = { ...base, deployments, keyrings, signedUsers, scaling, notices, refusals: new Map() }
  const { listEveryMs, silenceLimitMs } = deps.settings
  const own = { cloud: seen.cloud, agent: mark, listEveryMs, silenceLimitMs, limits: power.limits }
  const keeper = createKeeper({ ...deps, ...own, hooks: createKeeperHooks(deps, shared, () => parts) })
  const assignments = openAssignments(deps, { ...shared, keeper })
  const clusters = openClusters(deps, { ...shared, keeper, assignments }, () => parts)
  const offers = openOffers(deps, { changed, seen, power, keeper })
  const consoleOf = createConsoleOf({ ...deps, cloud: seen.cloud, ledger: keeper.ledger })
  const keyringOf = (cluster: string) => keyrings.of(deployments.all().get(cluster)?.owner ?? '')
  const asked = { consoleOf, keyringOf, requireFresh: createFreshQuestions(clock) }
  const answerConsole = (question: string, signal: AbortSignal) => answerQuestion(question, asked, signal)
  const working = { ...shared, keeper, assignments, clusters, offers, answerConsole }
  const ask = createAskColleague(clock, clusters)
  const budgets = createBudgetWatch({ ...deps, ...working, ask, deployments: deployments.all })
  const handovers = createHandovers({ ...deps, ...working, ask })
  const meeting = { ...working, ask, budgets, handovers }
  const parts: AgentParts = { ...meeting, desk: openDesk(deps, meeting) }
  return parts
}

function openUsers({
  settings,
  enrollment,
  journal,
  clock,
  log,
}: AgentDeps): Pick<AgentParts, 'owner' | 'keyrings' | 'signedUsers' | 'users'> {
  const { cloudId } = enrollment.agent
  const owner = openCloudOwner(enrollment.agent, journal, log)
  const keyrings = openOwnerKeyrings(journal, clock, owner.id)
  const lists = { journal, keyrings, cloudId, log, owner: owner.id }
  const signedUsers = settings.hasRemoteUsers ? openSignedUsers(lists) : undefined
  const users = openCloudUsers(withSigned(settings.users, signedUsers), owner.id, journal)
  return { owner, keyrings, signedUsers, users }
}

function openOffers(
  deps: AgentDeps,
  { changed, seen, power, keeper }: Pick<AgentParts, 'changed' | 'seen' | 'power' | 'keeper'>,
): OfferWatch {
  return createOfferWatch({
    ...deps,
    cloud: seen.cloud,
    prices: deps.settings.prices,
    limits: power.limits,
    places: () => keeper.ledger().places.values(),
    onAccount: (account) => keeper.tell({ type: 'account', account }),
    onRepaired: () => keeper.tell({ type: 'repaired' }),
    onChange: () => changed.ring(),
  })
}

function openAssignments(
  { journal, clock }: AgentDeps,
  {
    changed,
    events,
    deployments,
    keeper,
    notices,
    scaling,
  }: Pick<AgentParts, 'changed' | 'events' | 'deployments' | 'keeper' | 'notices' | 'scaling'>,
): Assignments {
  return createAssignments({
    journal,
    clock,
    changed,
    notices,
    ledger: keeper.ledger,
    deploymentOf: (cluster) => deployments.all().get(cluster),
    onWord(place, word) {
      const event = eventOfWord(place, word)
      if (event !== undefined) events.add(event)
      changed.ring()
    },
    onEviction(place, eviction) {
      const event = evictionNews(place, eviction)
      if (event !== undefined) keeper.tell({ type: 'place', news: { place: place.name, event } })
    },
    onMove(place, wish) {
      const { cluster, slot } = place
      const text = scaling.wishes.hear(place, wish, {
        service: () =>
          deployments
            .all()
            .get(cluster)
            ?.definition.services.find(({ name }) => name === slot.service),
        places: () => placesOf(keeper.ledger(), cluster),
        now: clock.now(),
      })
      if (text === undefined) return
      events.add({ cluster, at: isoTime(clock.now()), machine: machineName(slot), text, isTrouble: false })
      changed.ring()
    },
    answerMover: (place, { definition }) =>
      answerMover(place, {
        scaling,
        services: definition.services,
        places: () => placesOf(keeper.ledger(), place.cluster),
        now: clock.now(),
      }),
    onDrained: ({ name }) => keeper.tell({ type: 'place', news: { place: name, event: { type: 'drained' } } }),
  })
}

function recipientOf({ enrollment, keys }: AgentDeps): Recipient {
  const { identity, sealingSecret } = keys
  return { coordinator: enrollment.agent.coordinator, self: identity.peer, sealingSecret }
}

function openDesk(deps: AgentDeps, parts: Omit<AgentParts, 'desk'>): OrderDesk {
  const { clock, keys, enrollment } = deps
  const now = () => clock.now()
  const sources = { ...parts, now, refusalOf: (cluster: string) => parts.refusals.get(cluster) }
  return createOrderDesk({
    ...deps,
    ...parts,
    now,
    heard: new Map(),
    ledger: parts.keeper.ledger,
    self: keys.identity.peer,
    coordinator: enrollment.agent.coordinator,
    costsOf(cluster) {
      const ledger = parts.keeper.ledger()
      return clusterCosts(ledger, cluster, placesOf(ledger, cluster), now())
    },
    roomFor(deployment, service) {
      const facts = { ledger: parts.keeper.ledger(), limits: parts.power.limits(), now: now() }
      const room = parts.offers.current()?.room
      return roomFor(deployment, service, facts, room && { room, flavors: parts.offers.flavors() })
    },
    reportOf(deployment) {
      const ledger = parts.keeper.ledger()
      const own = placesOf(ledger, deployment.cluster)
      return reportOf(deployment, own, usageOf(ledger, now(), parts.power.limits().userOf), sources)
    },
  })
}
