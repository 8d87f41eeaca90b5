import { aborted } from '@muster/runtime/async/aborted.ts'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import type { DeparturePayload } from '../records/payloads.ts'
import type { PeerId } from '../trust/membership.ts'
import { perform } from './dispatch.ts'
import { type NodeState, timesOf } from './node-state.ts'
import { isMember } from './phase.ts'
import type { NodeServices } from './run-node.ts'
import { exchangeAnnouncements } from './sync.ts'

/** Number of neighbors that are notified directly, in case the gossiped departure is lost. */
const NOTIFIED_PEERS = 3
const NOTIFY_TIMEOUT_MS = 2_000

/** Leaving the cluster. */
export interface Leaving {
  leave(reason: DeparturePayload['reason']): Promise<void>
  /** Aborts when leaving begins. */
  readonly signal: AbortSignal
}

/** Prepares leaving; `leave` starts it. */
export function createLeaving(node: NodeState, services: NodeServices): Leaving {
  const begun = new AbortController()
  let leaving: Promise<void> | undefined
  const leave = async (reason: DeparturePayload['reason']) => {
    begun.abort(new DOMException('The node is leaving the cluster', 'AbortError'))
    node.syncQueue.stop()
    services.ownProber.stop()
    services.userProber.stop()
    await announceDeparture(node, services, reason)
    node.hasLeft = true
    await services.link.detach()
    node.connections.clear()
    node.monitor.changed()
  }
  return {
    signal: begun.signal,
    leave(reason) {
      leaving ??= leave(reason)
      return leaving
    },
  }
}

async function announceDeparture(
  node: NodeState,
  services: NodeServices,
  reason: DeparturePayload['reason'],
): Promise<void> {
  const { member } = node
  if (member === undefined || !isMember(node)) return
  for (const effect of member.handle({ type: 'leave', reason }, timesOf(node))) {
    // Connections are closed after the others were notified.
    if (effect.type !== 'hang-up') perform(node, effect)
  }
  const neighbors = [...node.connections.keys()].slice(0, NOTIFIED_PEERS)
  await Promise.all(neighbors.map((peer) => notifyPeer(node, services, peer)))
}

/** Resolves when the peer was notified, or at the timeout. */
async function notifyPeer(node: NodeState, { link }: NodeServices, peer: PeerId): Promise<void> {
  const deadline = timeoutSignal(node.deps.clock, NOTIFY_TIMEOUT_MS)
  const notified = exchangeAnnouncements(node, link.streams, peer, true).catch(() => {
    // A peer that cannot be reached learns of it from the others.
  })
  await Promise.race([notified, aborted(deadline.signal)])
  deadline.cancel()
}
