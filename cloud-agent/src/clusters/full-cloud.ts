import { signHandOver } from '@muster/mesh/trust/hand-over.ts'
import type { Identity } from '@muster/mesh/trust/identity.ts'
import { MAX_HAND_OVERS } from '@muster/protocol/wire/deployments.ts'
import type { Bell } from '@muster/runtime/async/bell.ts'
import { followBell } from '@muster/runtime/async/follow-bell.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { firstGeneration } from '../deployments/cluster-wish.ts'
import type { Deployments } from '../deployments/deployments.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import type { EventBook } from '../exchange/event-book.ts'
import type { Keeper } from '../keeper/keeper.ts'
import { askFollower } from '../owner/ask-follower.ts'
import { type AskColleague, type Colleague, colleaguesOf } from '../owner/colleagues.ts'
import { generationOf } from '../places/ledger.ts'
import type { CloudLimits } from '../places/limits.ts'
import { canMakeRoom, whyHomeless } from './homeless.ts'

/** What giving machines to other clouds depends on. */
export interface FullCloudDeps {
  readonly clock: Clock
  /** Rings when deployments or places have changed. */
  readonly changed: Bell
  readonly identity: Identity
  readonly keeper: Pick<Keeper, 'ledger'>
  readonly deployments: Pick<Deployments, 'all' | 'orderOf' | 'handOver'>
  readonly events: Pick<EventBook, 'add'>
  readonly ask: AskColleague
  limits(): CloudLimits
}

/** Its own cloud comes first: room may be free again in a moment. */
const PATIENCE_MS = 30_000
const LOOK_EVERY_MS = 10_000
/** However much changes, nobody is asked more often. */
const SHORTEST_GAP_MS = 2_000

/**
 * Gives the one machine of a service to another cloud when none of it is left here and this cloud has no room for the
 * next one; and tells the other agents of all such hand-overs until each knows them.
 */
export function createFullCloud(deps: FullCloudDeps): Service {
  const { clock, changed, keeper, deployments, events } = deps
  /** Since when a service cannot start here. */
  const since = new Map<string, number>()
  /** The hand-overs that an agent knows, by cluster and peer. */
  const told = new Map<string, ReadonlySet<string>>()

  const forgetEnded = () => {
    for (const known of [since, told]) {
      for (const key of known.keys()) if (!deployments.all().has(key.split(' ')[0] ?? '')) known.delete(key)
    }
  }

  const factsNow = () => ({ ledger: keeper.ledger(), limits: deps.limits(), now: clock.now() })
  const reasonOf = (deployment: Deployment, service: string) => whyHomeless(deployment, service, factsNow())

  const isDue = ({ cluster }: Deployment, service: string, reason: string | undefined) => {
    const key = `${cluster} ${service}`
    if (reason === undefined) return since.delete(key) && false
    const first = since.get(key) ?? clock.now()
    since.set(key, first)
    return clock.now() - first >= PATIENCE_MS
  }

  /** Another cloud was found, which took a moment: its own may have got room, or the owner another wish. */
  const handOver = (seen: Deployment, service: string, cloud: string) => {
    const { cluster } = seen
    const reason = deployments.all().get(cluster) === seen ? reasonOf(seen, service) : undefined
    if (reason === undefined) return
    const last = Math.max(firstGeneration(seen, service), generationOf(keeper.ledger(), cluster, service, 0))
    const signed = signHandOver(cluster, { service, cloud, generation: last + 1 }, deps.identity)
    if (!deployments.handOver(cluster, signed)) return
    const text = `${service} goes to ${cloud}, as it does not start here: ${reason}`
    events.add({ cluster, at: isoTime(clock.now()), text, isTrouble: true })
  }

  const findRoom = async (deployment: Deployment, service: string, signal: AbortSignal) => {
    const question = { type: 'room', service, revision: deployment.revision } as const
    const weightOf = ({ cloud }: Colleague) =>
      deployment.definition.clouds.find(({ name }) => name === cloud)?.weight ?? 1
    let crowded: string | undefined
    for (const colleague of colleaguesOf(deployment).toSorted((one, other) => weightOf(other) - weightOf(one))) {
      const askOnce = () => deps.ask(deployment.cluster, colleague, question, signal)
      const answer = await askFollower(deployment, colleague, askOnce, deps, signal)
      if (answer?.hasRoom === true) return colleague.cloud
      if (answer?.canMakeRoom === true) crowded ??= colleague.cloud
    }
    // Where workers have to leave for it, it stays in its own cloud if it can.
    return canMakeRoom(deployment, service, factsNow()) ? undefined : crowded
  }

  const tell = async ({ cluster, handOvers }: Deployment, colleague: Colleague, signal: AbortSignal) => {
    const key = `${cluster} ${colleague.peer}`
    const known = new Set(handOvers.map(({ signature }) => signature).filter((one) => told.get(key)?.has(one)))
    for (const one of handOvers) {
      if (known.has(one.signature)) continue
      const answer = await deps.ask(cluster, colleague, { type: 'hand-over', handOver: one }, signal)
      if (answer?.isFollowed !== true) break
      known.add(one.signature)
    }
    if (known.size === 0) told.delete(key)
    else told.set(key, known)
  }

  const look = async (deployment: Deployment, signal: AbortSignal) => {
    for (const { name } of deployment.definition.services) {
      if (!isDue(deployment, name, reasonOf(deployment, name))) continue
      if (deployment.handOvers.length >= MAX_HAND_OVERS) continue
      const cloud = await findRoom(deployment, name, signal)
      if (cloud !== undefined) handOver(deployment, name, cloud)
    }
    const latest = deployments.all().get(deployment.cluster) ?? deployment
    await Promise.all(colleaguesOf(latest).map((colleague) => tell(latest, colleague, signal)))
  }

  return {
    name: 'full cloud',
    async run({ signal, ready }) {
      ready()
      const turn = async () => {
        for (const deployment of [...deployments.all().values()]) await look(deployment, signal)
        forgetEnded()
        await clock.sleep(SHORTEST_GAP_MS, signal)
      }
      await followBell(turn, { bell: changed, everyMs: LOOK_EVERY_MS, clock, signal })
    },
  }
}
