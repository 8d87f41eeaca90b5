import type { MachineReport } from '@muster/protocol/wire/clusters/deployments.ts'
import { runOnNotify } from '@muster/runtime/async/run-on-notify.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import { hasContext } from '../assignments/service-assignment.ts'
import { machinesHere } from '../deployments/desired-state.ts'
import { type Deployment, isAutoscaled } from '../deployments/open-deployment.ts'
import { recordsOf } from '../lifecycle/agent-state.ts'
import { isActive } from '../lifecycle/instance-record.ts'
import { peerAgentsOf } from '../mesh/peer-agents.ts'
import type { RemoteDependentsDeps } from './remote-dependents.ts'

/**
 * Counts ready machines in other clouds. Workers are not visible across clouds in the mesh, so the counts come from
 * peer agents.
 */
export interface RemoteReadinessPoller {
  readonly service: Service
  /** The number of ready machines of a service in another cloud, or 0 until that cloud's agent has responded. */
  readyCount(cluster: string, service: string, cloud: string): number
}

const POLL_INTERVAL_MS = 10_000
/** Minimum interval between passes, which limits requests to peer agents. */
const MIN_INTERVAL_MS = 3_000

/**
 * Creates the poller. It polls the peer agents only while machines here are waiting for their replacements in other
 * clouds.
 */
export function createRemoteReadinessPoller({
  clock,
  changeNotifier,
  reconciler,
  sendToPeer,
  deployments,
}: RemoteDependentsDeps): RemoteReadinessPoller {
  const readyCounts = new Map<string, number>()

  const awaitsReplacements = (deployment: Deployment) => {
    // Autoscaled workers do not wait for replacements, because new workers launch wherever there is capacity.
    if (deployment.isTerminating || isAutoscaled(deployment)) return false
    const clusterRecords = recordsOf(reconciler.state(), deployment.cluster)
    return deployment.definition.services.some(({ name, kind }) => {
      const activeCount = clusterRecords.filter((record) => record.slot.service === name && isActive(record)).length
      return kind === 'scalable' && activeCount > (machinesHere(deployment, name)?.count ?? 0)
    })
  }

  const poll = async (deployment: Deployment, signal: AbortSignal) => {
    const { cluster, definition } = deployment
    for (const peerAgent of peerAgentsOf(deployment)) {
      const response = await sendToPeer(cluster, peerAgent, { type: 'report' }, signal)
      if (response === undefined) continue
      for (const service of definition.services) {
        const machines = response.cloud.machines.filter((machine) => machine.service === service.name)
        const hasContextApplied = ({ context }: MachineReport) =>
          !hasContext(deployment, service) || context?.state === 'configured'
        const readyCount = machines.filter((machine) => machine.phase === 'joined' && hasContextApplied(machine)).length
        readyCounts.set(keyOf(cluster, service.name, peerAgent.cloud), readyCount)
      }
    }
  }

  return {
    readyCount: (cluster, service, cloud) => readyCounts.get(keyOf(cluster, service, cloud)) ?? 0,
    service: {
      name: 'remote readiness',
      async run({ signal, ready: signalReady }) {
        signalReady()
        const runOnce = async () => {
          const waitingDeployments = [...deployments().values()].filter(awaitsReplacements)
          if (waitingDeployments.length === 0) return readyCounts.clear()
          const before = JSON.stringify([...readyCounts])
          for (const deployment of waitingDeployments) await poll(deployment, signal)
          if (JSON.stringify([...readyCounts]) !== before) changeNotifier.notify()
          await clock.sleep(MIN_INTERVAL_MS, signal)
        }
        await runOnNotify(runOnce, { notifier: changeNotifier, intervalMs: POLL_INTERVAL_MS, clock, signal })
      },
    },
  }
}

function keyOf(cluster: string, service: string, cloud: string): string {
  return `${cluster} ${service} ${cloud}`
}
