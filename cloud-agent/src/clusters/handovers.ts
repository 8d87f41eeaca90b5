import type { DeployedMachines } from '@muster/protocol/wire/deployments.ts'
import type { Bell } from '@muster/runtime/async/bell.ts'
import { followBell } from '@muster/runtime/async/follow-bell.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { lastHandOver } from '../deployments/changed-deployment.ts'
import type { Deployments } from '../deployments/deployments.ts'
import { formerPlaces } from '../deployments/former-places.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import type { EventBook } from '../exchange/event-book.ts'
import type { Journal } from '../journal/journal.ts'
import { askFollower } from '../owner/ask-follower.ts'
import { numberOf } from '../owner/cluster-view.ts'
import { type AskColleague, type Colleague, colleaguesOf } from '../owner/colleagues.ts'

/**
 * Machines that came here from another cloud, of services that have one in the whole cluster. None starts before the agent of the
 * former cloud has said that nothing is left there, or the owner has.
 */
export interface Handovers {
  readonly service: Service
  /** Why the machine of a service does not start here yet; undefined when it may. */
  whyHeld(deployment: Deployment, service: string): string | undefined
}

/** What hand-overs depend on. */
export interface HandoversDeps {
  readonly clock: Clock
  /** Rings when deployments or places have changed. */
  readonly changed: Bell
  readonly journal: Pick<Journal, 'factOf' | 'factNames' | 'saveFact' | 'removeFact'>
  readonly deployments: Pick<Deployments, 'all' | 'orderOf'>
  readonly events: Pick<EventBook, 'add'>
  readonly ask: AskColleague
}

const ASK_EVERY_MS = 10_000
/** However much changes, nobody is asked more often. */
const SHORTEST_GAP_MS = 2_000
/** An agent may be away for a moment, or start again. */
const SILENCE_MS = 60_000
const FACT = 'left '

/** Remembers in the journal who has said so, for which revision. */
export function createHandovers({ clock, changed, journal, deployments, events, ask }: HandoversDeps): Handovers {
  /** Since when an agent is not heard, by place; `isTold` once the owner knows. */
  const silent = new Map<string, { readonly since: number; isTold: boolean }>()

  /** Revisions up to which nothing is left, by service and cloud. */
  const confirmed = (cluster: string) => (journal.factOf(FACT + cluster) ?? {}) as Readonly<Record<string, number>>
  const isConfirmed = (cluster: string, former: DeployedMachines) =>
    (confirmed(cluster)[placeOf(former)] ?? 0) >= (former.leftIn ?? 0)

  const tellOfSilence = ({ cluster, name }: Deployment, { service, cloud }: DeployedMachines) => {
    const key = `${cluster} ${service} ${cloud}`
    const known = silent.get(key) ?? { since: clock.now(), isTold: false }
    silent.set(key, known)
    if (known.isTold || clock.now() - known.since < SILENCE_MS) return
    known.isTold = true
    const text =
      `${service} does not start here: the agent of ${cloud} does not answer, and it may still run there. ` +
      `If it is gone for good, say so: muster cluster replace ${name} ${service} --old-is-gone`
    events.add({ cluster, at: isoTime(clock.now()), text, isTrouble: true })
  }

  const askFormer = async (deployment: Deployment, former: DeployedMachines, signal: AbortSignal) => {
    const { cluster, revision } = deployment
    const colleague = colleaguesOf(deployment).find((one) => one.cloud === former.cloud)
    // Only an agent that follows this deployment will not start the machine again.
    const answer = colleague && (await askWhetherLeft(deployment, colleague, former.service, signal))
    if (answer === undefined) {
      if (former.isLost !== true) tellOfSilence(deployment, former)
      return
    }
    silent.delete(`${cluster} ${placeOf(former)}`)
    // Another revision may have come meanwhile, and have given it back.
    if (!answer.isLeft || deployments.all().get(cluster)?.revision !== revision) return
    journal.saveFact(FACT + cluster, { ...confirmed(cluster), [placeOf(former)]: revision })
    changed.ring()
  }

  const askWhetherLeft = (deployment: Deployment, colleague: Colleague, service: string, signal: AbortSignal) => {
    const { cluster, revision } = deployment
    const known = { amendment: numberOf(deployment), generation: lastHandOver(deployment, service) }
    const question = { type: 'left', service, revision, ...known } as const
    const askOnce = () => ask(cluster, colleague, question, signal)
    return askFollower(deployment, colleague, askOnce, { deployments, ask }, signal)
  }

  return {
    whyHeld(deployment, service) {
      const former = formerPlaces(deployment, service).find(
        (one) => one.isLost !== true && !isConfirmed(deployment.cluster, one),
      )
      return former && `it may still run in ${former.cloud}, whose agent has not said that it is gone`
    },
    service: {
      name: 'hand-overs',
      async run({ signal, ready }) {
        ready()
        const turn = async () => {
          for (const name of journal.factNames(FACT)) {
            if (!deployments.all().has(name.slice(FACT.length))) journal.removeFact(name)
          }
          for (const deployment of [...deployments.all().values()]) {
            if (deployment.isEnding) continue
            const open = deployment.definition.services
              .flatMap(({ name }) => formerPlaces(deployment, name))
              .filter((one) => !isConfirmed(deployment.cluster, one))
            for (const former of open) await askFormer(deployment, former, signal)
          }
          await clock.sleep(SHORTEST_GAP_MS, signal)
        }
        await followBell(turn, { bell: changed, everyMs: ASK_EVERY_MS, clock, signal })
      },
    },
  }
}

function placeOf({ service, cloud }: DeployedMachines): string {
  return `${service} ${cloud}`
}
