import { isSingletonService } from '@muster/clusters/planning/singletons.ts'
import type { DeployedMachines } from '@muster/protocol/wire/clusters/deployments.ts'
import type { Notifier } from '@muster/runtime/async/notifier.ts'
import { runOnNotify } from '@muster/runtime/async/run-on-notify.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { Type } from 'typebox'
import type { Deployments } from '../deployments/deployments.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import type { EventLog } from '../events/event-log.ts'
import { defineEntries } from '../journal/entries.ts'
import type { Journal } from '../journal/journal.ts'
import { type PeerAgent, peerAgentsOf, type SendToPeer } from '../mesh/peer-agents.ts'

/**
 * Prevents a singleton from running twice after it moves to this cloud. The singleton launches only once the previous
 * cloud's agent, or the owner, has confirmed that the old machine is gone.
 */
export interface SingletonFence {
  readonly service: Service
  /** Why the service may not launch here yet, or undefined if it may. */
  whySuspended(deployment: Deployment, service: string): string | undefined
}

/** Dependencies of `createSingletonFence`. */
export interface SingletonFenceDeps {
  readonly clock: Clock
  /** Fires when deployments or instance records change. */
  readonly changeNotifier: Notifier
  readonly journal: Pick<Journal, 'getEntry' | 'entryKeys' | 'setEntry' | 'deleteEntry'>
  readonly deployments: Pick<Deployments, 'all' | 'rawRequestOf'>
  readonly events: Pick<EventLog, 'add'>
  readonly sendToPeer: SendToPeer
}

const POLL_INTERVAL_MS = 10_000
/** Minimum interval between passes, which limits requests to peer agents. */
const MIN_INTERVAL_MS = 2_000
/** How long a peer agent must be unreachable before the owner is notified. It may just be restarting. */
const UNREACHABLE_REPORT_DELAY_MS = 60_000
const CONFIRMATIONS = defineEntries('left', Type.Record(Type.String(), Type.Number()))

/** Creates the fence. Confirmations are stored in the journal, with the revision that they apply to. */
export function createSingletonFence({
  clock,
  changeNotifier,
  journal,
  deployments,
  events,
  sendToPeer,
}: SingletonFenceDeps): SingletonFence {
  /** When each previous cloud's agent became unreachable, and whether that has been reported. */
  const unreachableAgents = new Map<string, { readonly since: number; isReported: boolean }>()

  /** The latest revision for which the old machine is confirmed gone, by service and cloud. */
  const confirmationsOf = (cluster: string) => CONFIRMATIONS.get(journal, cluster) ?? {}
  const isConfirmed = (cluster: string, previous: DeployedMachines) =>
    (confirmationsOf(cluster)[locationKey(previous)] ?? 0) >= (previous.leftIn ?? 0)

  const reportUnreachable = ({ cluster, name }: Deployment, { service, cloud }: DeployedMachines) => {
    const key = `${cluster} ${service} ${cloud}`
    const outage = unreachableAgents.get(key) ?? { since: clock.now(), isReported: false }
    unreachableAgents.set(key, outage)
    if (outage.isReported || clock.now() - outage.since < UNREACHABLE_REPORT_DELAY_MS) return
    outage.isReported = true
    const text =
      `${service} cannot start here: its old machine may still be running in ${cloud}, whose agent is unreachable. ` +
      `If the old machine is permanently gone, run: muster machine replace ${name}/${service} --old-is-gone`
    events.add({ cluster, at: isoTime(clock.now()), text, isProblem: true })
  }

  const checkPreviousCloud = async (deployment: Deployment, previous: DeployedMachines, signal: AbortSignal) => {
    const { cluster, revision } = deployment
    const peerAgent = peerAgentsOf(deployment).find((item) => item.cloud === previous.cloud)
    // Only an agent that has this deployment can confirm that the machine is gone. An agent with an older deployment
    // might relaunch the machine.
    const response = peerAgent && (await requestDeparture(deployment, peerAgent, previous.service, signal))
    if (response === undefined) {
      if (previous.isLost !== true) reportUnreachable(deployment, previous)
      return
    }
    unreachableAgents.delete(`${cluster} ${locationKey(previous)}`)
    // A newer revision may have moved the service back in the meantime.
    if (!response.isLeft || deployments.all().get(cluster)?.revision !== revision) return
    CONFIRMATIONS.set(journal, cluster, { ...confirmationsOf(cluster), [locationKey(previous)]: revision })
    changeNotifier.notify()
  }

  /** A peer agent that has missed this revision gets it first. */
  const requestDeparture = async (
    { cluster, revision }: Deployment,
    peerAgent: PeerAgent,
    service: string,
    signal: AbortSignal,
  ) => {
    const request = () => sendToPeer(cluster, peerAgent, { type: 'left', service, revision }, signal)
    const response = await request()
    const order = response?.isFollowed === false ? deployments.rawRequestOf(cluster) : undefined
    if (order === undefined) return response
    await sendToPeer(cluster, peerAgent, { type: 'deployment', order }, signal)
    return await request()
  }

  return {
    whySuspended(deployment, service) {
      const previous = previousLocations(deployment, service).find(
        (item) => item.isLost !== true && !isConfirmed(deployment.cluster, item),
      )
      return previous && `it may still be running in ${previous.cloud}, whose agent has not confirmed that it is gone`
    },
    service: {
      name: 'singleton fence',
      async run({ signal, ready }) {
        ready()
        const runOnce = async () => {
          for (const name of CONFIRMATIONS.ids(journal)) {
            if (!deployments.all().has(name)) CONFIRMATIONS.delete(journal, name)
          }
          for (const deployment of [...deployments.all().values()]) {
            if (deployment.isTerminating) continue
            const unconfirmed = deployment.definition.services
              .flatMap(({ name }) => previousLocations(deployment, name))
              .filter((item) => !isConfirmed(deployment.cluster, item))
            for (const previous of unconfirmed) await checkPreviousCloud(deployment, previous, signal)
          }
          await clock.sleep(MIN_INTERVAL_MS, signal)
        }
        await runOnNotify(runOnce, { notifier: changeNotifier, intervalMs: POLL_INTERVAL_MS, clock, signal })
      },
    },
  }
}

function locationKey({ service, cloud }: DeployedMachines): string {
  return `${service} ${cloud}`
}

/** For a singleton that is now assigned to this cloud, returns its entries in the clouds where it ran before. */
function previousLocations(
  { definition, machines, cloud }: Pick<Deployment, 'definition' | 'machines' | 'cloud'>,
  service: string,
): readonly DeployedMachines[] {
  const serviceDefinition = definition.services.find(({ name }) => name === service)
  const serviceEntries = machines.filter((item) => item.service === service)
  const isHere = serviceEntries.some((item) => item.cloud === cloud && item.count > 0)
  if (serviceDefinition === undefined || !isSingletonService(serviceDefinition) || !isHere) return []
  return serviceEntries.filter((item) => item.cloud !== cloud && item.leftIn !== undefined)
}
