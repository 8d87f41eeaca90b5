import type { Identity } from '@muster/mesh/trust/identity.ts'
import { signFailover } from '@muster/protocol/orders/signed-failover.ts'
import { MAX_FAILOVERS } from '@muster/protocol/wire/clusters/deployments.ts'
import type { Notifier } from '@muster/runtime/async/notifier.ts'
import { runOnNotify } from '@muster/runtime/async/run-on-notify.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Deployments } from '../deployments/deployments.ts'
import { lastUsedGeneration } from '../deployments/desired-state.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import type { EventLog } from '../events/event-log.ts'
import { generationOf } from '../lifecycle/agent-state.ts'
import type { CloudLimits } from '../lifecycle/limits.ts'
import { type PeerAgent, peerAgentsOf, requestAfterSync, type SendToPeer } from '../mesh/peer-agents.ts'
import type { Reconciler } from '../reconciler/reconciler.ts'
import { canPreempt, whyUnschedulable } from './singleton-capacity.ts'

/** Dependencies of `createFailoverController`. */
export interface FailoverControllerDeps {
  readonly clock: Clock
  /** Fires when deployments or instance records change. */
  readonly changeNotifier: Notifier
  readonly identity: Identity
  readonly reconciler: Pick<Reconciler, 'state'>
  readonly deployments: Pick<Deployments, 'all' | 'rawRequestOf' | 'failover'>
  readonly events: Pick<EventLog, 'add'>
  readonly sendToPeer: SendToPeer
  limits(): CloudLimits
}

/** How long a singleton must be unschedulable before it fails over. Capacity often frees up quickly. */
const FAILOVER_DELAY_MS = 30_000
const POLL_INTERVAL_MS = 10_000
/** Minimum interval between passes, which limits requests to peer agents. */
const MIN_INTERVAL_MS = 2_000

/**
 * Fails a singleton over to another cloud when it has no instance left here and this cloud has no capacity for a new
 * one. Also sends every failover to the peer agents until each has acknowledged it.
 */
export function createFailoverController(deps: FailoverControllerDeps): Service {
  const { clock, changeNotifier, reconciler, deployments, events } = deps
  /** When each service became unschedulable here. */
  const unschedulableSince = new Map<string, number>()
  /** Signatures of the failovers that each peer agent has acknowledged, by cluster and peer. */
  const acknowledgedFailovers = new Map<string, ReadonlySet<string>>()

  const forgetTerminatedClusters = () => {
    for (const cache of [unschedulableSince, acknowledgedFailovers]) {
      for (const key of cache.keys()) if (!deployments.all().has(key.split(' ')[0] ?? '')) cache.delete(key)
    }
  }

  const currentInputs = () => ({ state: reconciler.state(), limits: deps.limits(), now: clock.now() })
  const unschedulableReasonOf = (deployment: Deployment, service: string) =>
    whyUnschedulable(deployment, service, currentInputs())

  const isFailoverDue = ({ cluster }: Deployment, service: string, reason: string | undefined) => {
    const key = `${cluster} ${service}`
    if (reason === undefined) return unschedulableSince.delete(key) && false
    const startedAt = unschedulableSince.get(key) ?? clock.now()
    unschedulableSince.set(key, startedAt)
    return clock.now() - startedAt >= FAILOVER_DELAY_MS
  }

  /**
   * Starts the failover after checking again that it is needed. While the target was being chosen, capacity may have
   * freed up or the deployment may have changed.
   */
  const startFailover = (deployment: Deployment, service: string, cloud: string) => {
    const { cluster } = deployment
    const reason =
      deployments.all().get(cluster) === deployment ? unschedulableReasonOf(deployment, service) : undefined
    if (reason === undefined) return
    const lastGeneration = Math.max(
      lastUsedGeneration(deployment, service),
      generationOf(reconciler.state(), cluster, service, 0),
    )
    const signed = signFailover(cluster, { service, cloud, generation: lastGeneration + 1 }, deps.identity)
    if (!deployments.failover(cluster, signed)) return
    const text = `${service} is failing over to ${cloud} because it cannot start here: ${reason}`
    events.add({ cluster, at: isoTime(clock.now()), text, isProblem: true })
  }

  const findTargetCloud = async (deployment: Deployment, service: string, signal: AbortSignal) => {
    const request = { type: 'capacity', service, revision: deployment.revision } as const
    const weightOf = ({ cloud }: PeerAgent) =>
      deployment.definition.clouds.find(({ name }) => name === cloud)?.weight ?? 1
    let preemptingCloud: string | undefined
    for (const peerAgent of peerAgentsOf(deployment).toSorted((left, right) => weightOf(right) - weightOf(left))) {
      const sendOnce = () => deps.sendToPeer(deployment.cluster, peerAgent, request, signal)
      const response = await requestAfterSync(deployment, peerAgent, sendOnce, deps, signal)
      if (response?.hasCapacity === true) return peerAgent.cloud
      if (response?.canPreempt === true) preemptingCloud ??= peerAgent.cloud
    }
    // If both clouds would have to preempt workers, stay in this cloud.
    return canPreempt(deployment, service, currentInputs()) ? undefined : preemptingCloud
  }

  const announceFailovers = async ({ cluster, failovers }: Deployment, peerAgent: PeerAgent, signal: AbortSignal) => {
    const key = `${cluster} ${peerAgent.peer}`
    const ackedSignatures = new Set(
      failovers.map(({ signature }) => signature).filter((item) => acknowledgedFailovers.get(key)?.has(item)),
    )
    for (const item of failovers) {
      if (ackedSignatures.has(item.signature)) continue
      const response = await deps.sendToPeer(cluster, peerAgent, { type: 'failover', failover: item }, signal)
      if (response?.isFollowed !== true) break
      ackedSignatures.add(item.signature)
    }
    if (ackedSignatures.size === 0) acknowledgedFailovers.delete(key)
    else acknowledgedFailovers.set(key, ackedSignatures)
  }

  const poll = async (deployment: Deployment, signal: AbortSignal) => {
    for (const { name } of deployment.definition.services) {
      if (!isFailoverDue(deployment, name, unschedulableReasonOf(deployment, name))) continue
      if (deployment.failovers.length >= MAX_FAILOVERS) continue
      const cloud = await findTargetCloud(deployment, name, signal)
      if (cloud !== undefined) startFailover(deployment, name, cloud)
    }
    const latestDeployment = deployments.all().get(deployment.cluster) ?? deployment
    await Promise.all(
      peerAgentsOf(latestDeployment).map((peerAgent) => announceFailovers(latestDeployment, peerAgent, signal)),
    )
  }

  return {
    name: 'failover',
    async run({ signal, ready }) {
      ready()
      const runOnce = async () => {
        for (const deployment of [...deployments.all().values()]) await poll(deployment, signal)
        forgetTerminatedClusters()
        await clock.sleep(MIN_INTERVAL_MS, signal)
      }
      await runOnNotify(runOnce, { notifier: changeNotifier, intervalMs: POLL_INTERVAL_MS, clock, signal })
    },
  }
}
