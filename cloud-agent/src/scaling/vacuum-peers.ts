import type { VacuumUsage } from '@muster/protocol/wire/clusters/peer-agents.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import { recordsOf } from '../lifecycle/agent-state.ts'
import { isActive } from '../lifecycle/instance-record.ts'
import { peerAgentsOf, type SendToPeer } from '../mesh/peer-agents.ts'
import { type CloudSources, whyCloudRefuses } from './scale-request-handler.ts'
import { isFresh } from './scaling-targets.ts'

/** What the other clouds run of a cluster's vacuum services. There is no head, so the agents poll each other. */
export interface VacuumPeers {
  readonly service: Service
  /** The usage by cloud. It omits a cloud whose agent has not responded recently, and may be launching its whole share. */
  usageOf(cluster: string, service: string): ReadonlyMap<string, VacuumUsage>
}

/** Dependencies of `createVacuumPeers`. */
export interface VacuumPeersDeps {
  readonly clock: Clock
  readonly sendToPeer: SendToPeer
  deployments(): ReadonlyMap<string, Deployment>
}

interface PeerReport {
  /** When it was received, in monotonic time. */
  readonly at: number
  readonly services: readonly VacuumUsage[]
}

const POLL_INTERVAL_MS = 10_000

/** Creates the poller. It sends requests only for clusters in vacuum mode. */
export function createVacuumPeers({ clock, sendToPeer, deployments }: VacuumPeersDeps): VacuumPeers {
  /** By cluster and cloud. */
  const reports = new Map<string, Map<string, PeerReport>>()

  const poll = async (deployment: Deployment, signal: AbortSignal) => {
    const { cluster, definition, isTerminating } = deployment
    if (isTerminating || !definition.services.some(({ vacuum }) => vacuum === true)) return
    const byCloud = reports.get(cluster) ?? new Map<string, PeerReport>()
    reports.set(cluster, byCloud)
    await Promise.all(
      peerAgentsOf(deployment).map(async (peerAgent) => {
        const response = await sendToPeer(cluster, peerAgent, { type: 'vacuum' }, signal)
        if (response !== undefined) byCloud.set(peerAgent.cloud, { at: clock.monotonic(), services: response.services })
      }),
    )
  }

  return {
    usageOf(cluster, service) {
      const usages = new Map<string, VacuumUsage>()
      for (const [cloud, { at, services }] of reports.get(cluster) ?? []) {
        const usage = services.find((one) => one.service === service)
        if (usage !== undefined && isFresh(at, clock.monotonic())) usages.set(cloud, usage)
      }
      return usages
    },
    service: {
      name: 'vacuum peers',
      async run({ signal, ready }) {
        ready()
        while (!signal.aborted) {
          for (const cluster of reports.keys()) if (!deployments().has(cluster)) reports.delete(cluster)
          await Promise.all(Array.from(deployments().values(), (deployment) => poll(deployment, signal)))
          await clock.sleep(POLL_INTERVAL_MS, signal)
        }
      },
    },
  }
}

/** This cloud's response to its peers. */
export function vacuumUsageOf(deployment: Deployment, sources: CloudSources): readonly VacuumUsage[] {
  const { reconciler, catalogPoller } = sources
  const records = recordsOf(reconciler.state(), deployment.cluster).filter(
    (record) => isActive(record) && !reconciler.isLost(record),
  )
  const hasNoQuota = catalogPoller.current()?.quota.instances === 0
  const services = deployment.definition.services.filter(({ vacuum }) => vacuum === true)
  return services.map((service) => {
    const isBlocked = hasNoQuota || whyCloudRefuses(service, deployment, sources) !== undefined
    const counted = records.filter(
      ({ slot, phase }) => slot.service === service.name && !(isBlocked && phase === 'pending'),
    )
    return { service: service.name, count: counted.length, isBlocked }
  })
}
