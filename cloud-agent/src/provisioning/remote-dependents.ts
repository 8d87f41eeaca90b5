import type { DeployedCloud } from '@muster/protocol/wire/clusters/deployments.ts'
import type { Notifier } from '@muster/runtime/async/notifier.ts'
import { runOnNotify } from '@muster/runtime/async/run-on-notify.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { FORCED_DRAIN_SECONDS } from '../assignments/service-assignment.ts'
import { dependentsOf } from '../deployments/dependents.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import { recordsOf } from '../lifecycle/agent-state.ts'
import { isActive } from '../lifecycle/instance-record.ts'
import { peerAgentsOf, type SendToPeer } from '../mesh/peer-agents.ts'
import type { Reconciler } from '../reconciler/reconciler.ts'

/** Keeps the singletons of a terminating cluster until their dependents in other clouds have drained. */
export interface RemoteDependents {
  readonly service: Service
  /** The singletons in this cloud that have to stay for now. */
  neededElsewhere(deployment: Deployment): ReadonlySet<string>
}

/** Dependencies of `createRemoteDependents` and `createRemoteReadinessPoller`. */
export interface RemoteDependentsDeps {
  readonly clock: Clock
  /** Fires when deployments or instance records change. */
  readonly changeNotifier: Notifier
  readonly reconciler: Pick<Reconciler, 'state'>
  readonly sendToPeer: SendToPeer
  deployments(): ReadonlyMap<string, Deployment>
}

/** What is known about the other clouds of one terminating cluster. Times are monotonic. */
interface Termination {
  readonly since: number
  /** The services that each cloud last reported to have running machines. */
  readonly reports: Map<string, { readonly at: number; readonly running: ReadonlySet<string> }>
}

const POLL_INTERVAL_MS = 2_000
/** How long to wait for an agent that does not respond or is not terminating the cluster. It may just be restarting. */
const PEER_TIMEOUT_MS = 60_000

/** Creates the poller. It sends requests only while a singleton here waits for them. */
export function createRemoteDependents(deps: RemoteDependentsDeps): RemoteDependents {
  const { clock, changeNotifier, reconciler, sendToPeer, deployments } = deps
  const terminations = new Map<string, Termination>()

  const terminationOf = (cluster: string): Termination => {
    const termination = terminations.get(cluster) ?? { since: clock.monotonic(), reports: new Map() }
    terminations.set(cluster, termination)
    return termination
  }

  const isNeeded = (deployment: Deployment, singleton: string): boolean => {
    const { since, reports } = terminationOf(deployment.cluster)
    const now = clock.monotonic()
    const names = dependentsOf(deployment.definition, singleton)
    // No honest agent drains a machine for longer.
    const dependents = deployment.definition.services.filter(
      ({ name, drainSeconds = FORCED_DRAIN_SECONDS }) =>
        names.includes(name) && now - since < drainSeconds * 1000 + PEER_TIMEOUT_MS,
    )
    return peerAgentsOf(deployment).some(({ cloud }) => {
      const { at = since, running } = reports.get(cloud) ?? {}
      return now - at < PEER_TIMEOUT_MS && dependents.some(({ name }) => running?.has(name) ?? true)
    })
  }

  const neededElsewhere = (deployment: Deployment): ReadonlySet<string> => {
    if (!isEnding(deployment)) return new Set()
    const running = recordsOf(reconciler.state(), deployment.cluster)
      .filter((record) => record.phase === 'joined' && record.stop === undefined && isActive(record))
      .map(({ slot }) => slot.service)
    const singletons = deployment.definition.services.filter(({ kind }) => kind === 'singleton').map(({ name }) => name)
    return new Set(singletons.filter((name) => running.includes(name) && isNeeded(deployment, name)))
  }

  const poll = async (deployment: Deployment, signal: AbortSignal) => {
    const { cluster } = deployment
    const { reports } = terminationOf(cluster)
    await Promise.all(
      peerAgentsOf(deployment).map(async (peerAgent) => {
        const { cloud } = (await sendToPeer(cluster, peerAgent, { type: 'report' }, signal)) ?? {}
        if (cloud?.ending === undefined) return
        reports.set(peerAgent.cloud, { at: clock.monotonic(), running: runningServices(cloud) })
      }),
    )
  }

  return {
    neededElsewhere,
    service: {
      name: 'remote dependents',
      async run({ signal, ready }) {
        ready()
        const runOnce = async () => {
          const ending = [...deployments().values()].filter(isEnding)
          for (const cluster of terminations.keys())
            if (!ending.some((one) => one.cluster === cluster)) terminations.delete(cluster)
          const waiting = ending.filter((deployment) => neededElsewhere(deployment).size > 0)
          if (waiting.length === 0) return
          await Promise.all(waiting.map((deployment) => poll(deployment, signal)))
          await clock.sleep(POLL_INTERVAL_MS, signal)
          // This starts the next pass, and lets the cluster controller act on the last one.
          changeNotifier.notify()
        }
        await runOnNotify(runOnce, { notifier: changeNotifier, intervalMs: PEER_TIMEOUT_MS, clock, signal })
      },
    },
  }
}

/** Whether a cluster is terminating in all its clouds. */
function isEnding({ isTerminating, isDismissed }: Deployment): boolean {
  return isTerminating && isDismissed !== true
}

function runningServices({ machines }: DeployedCloud): ReadonlySet<string> {
  return new Set(
    machines
      .filter(({ phase, condition }) => (phase === 'joined' || phase === 'draining') && condition?.type !== 'stopped')
      .map(({ service }) => service),
  )
}
