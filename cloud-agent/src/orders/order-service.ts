import { serveOrders } from '@muster/mesh/transport/order-requests.ts'
import type { Notifier } from '@muster/runtime/async/notifier.ts'
import { runOnNotify } from '@muster/runtime/async/run-on-notify.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Deployments } from '../deployments/deployments.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import type { ClusterNodes } from '../mesh/cluster-nodes.ts'
import { type PeerAgent, peerAgentsOf, type SendToPeer } from '../mesh/peer-agents.ts'
import type { OrderHandler } from './order-handler.ts'

/** Dependencies of `createOrderService`. */
export interface OrderServiceDeps {
  readonly clock: Clock
  /** Fires when the deployments change. */
  readonly changeNotifier: Notifier
  readonly clusterNodes: Pick<ClusterNodes, 'network'>
  readonly deployments: Pick<Deployments, 'all' | 'rawRequestOf'>
  readonly orderHandler: Pick<OrderHandler, 'handle'>
  readonly sendToPeer: SendToPeer
}

/** Retry interval for peer agents that were unreachable or have not applied the amendment yet. */
const RETRY_INTERVAL_MS = 15_000

/** Listens for `--via` orders, and forwards the resulting amendments to the peer agents until each has applied them. */
export function createOrderService({
  clock,
  changeNotifier,
  clusterNodes,
  deployments,
  orderHandler,
  sendToPeer,
}: OrderServiceDeps): Service {
  /**
   * The last amendment sent to each peer agent, with its send time and whether it was applied. Keyed by cluster and
   * peer.
   */
  const sentAmendments = new Map<
    string,
    { readonly signed: string; readonly isFollowed: boolean; readonly at: number }
  >()

  const forward = async ({ cluster, revision, amendment }: Deployment, peerAgent: PeerAgent, signal: AbortSignal) => {
    const key = `${cluster} ${peerAgent.peer}`
    const lastSent = sentAmendments.get(key)
    if (amendment === undefined) {
      sentAmendments.delete(key)
      return
    }
    const { signed } = amendment
    const now = clock.monotonic()
    if (lastSent?.signed === signed && (lastSent.isFollowed || now - lastSent.at < RETRY_INTERVAL_MS)) return
    sentAmendments.set(key, { signed, isFollowed: false, at: now })
    const send = () => sendToPeer(cluster, peerAgent, { type: 'amendment', signed }, signal)
    let response = await send()
    const deploymentRequest =
      response !== undefined && response.revision < revision ? deployments.rawRequestOf(cluster) : undefined
    if (deploymentRequest !== undefined) {
      await sendToPeer(cluster, peerAgent, { type: 'deployment', order: deploymentRequest }, signal)
      response = await send()
    }
    sentAmendments.set(key, { signed, isFollowed: response?.isFollowed === true, at: now })
  }

  return {
    name: 'orders',
    async run({ signal, ready }) {
      const network = clusterNodes.network()
      if (network !== undefined) serveOrders(network, clock, (order) => orderHandler.handle(order, signal))
      ready()
      const runOnce = async () => {
        const allDeployments = [...deployments.all().values()]
        await Promise.all(
          allDeployments.flatMap((item) => peerAgentsOf(item).map((peerAgent) => forward(item, peerAgent, signal))),
        )
      }
      await runOnNotify(runOnce, { notifier: changeNotifier, intervalMs: RETRY_INTERVAL_MS, clock, signal })
    },
  }
}
