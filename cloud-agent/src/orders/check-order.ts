import { findSigner } from '@muster/clusters/revisions/find-signer.ts'
import { isListedAs } from '@muster/clusters/revisions/restored-name.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { knowsClient } from '@muster/protocol/orders/keyring.ts'
import type { Authority } from '@muster/protocol/orders/signed-definition.ts'
import { readStatement, type Statement } from '@muster/protocol/orders/statement.ts'
import type { Keyring } from '@muster/protocol/wire/accounts/keyring.ts'
import { ClusterOrder, MAX_ORDER_TTL_MS, type OrderRefusal } from '@muster/protocol/wire/clusters/cluster-orders.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Deployment } from '../deployments/open-deployment.ts'

/** A rejected order. The error reveals nothing to unauthenticated callers. */
export class RefusedOrder extends CodedError<OrderRefusal> {}

/** Inputs of `checkOrder`. */
export interface CheckOrderInputs {
  /** Peer ID of this agent. */
  readonly self: string
  /** The keyring of an account, or undefined if the agent has none. */
  keyringOf(account: string): Keyring | undefined
  readonly deployments: Iterable<Deployment>
  /** Who may sign for a cluster. */
  authorityOf(cluster: string): Authority | undefined
  /** Sequence number of a client's last order, or 0 if there was none. */
  lastSequenceOf(client: string): number
  /** Epoch milliseconds. */
  readonly now: number
}

/** A verified order and the deployment that it targets. */
export interface CheckedOrder extends Statement<ClusterOrder> {
  readonly deployment: Deployment
}

/**
 * Verifies an order's signature, signer, expiry and sequence number. Only clients that the agent knows get details about a
 * rejection.
 *
 * @throws {RefusedOrder} protocol, forged, unknown-client, expired, repeated, unknown-cluster
 */
export function checkOrder(bytes: Uint8Array, inputs: CheckOrderInputs): CheckedOrder {
  const order = decodeOrder(bytes)
  const { agent, account, cluster, number } = order.value
  if (agent !== inputs.self) throw new RefusedOrder('forged', 'The order is addressed to a different agent')
  const authorized = [...inputs.deployments].filter((item) => {
    const authority = inputs.authorityOf(item.cluster)
    return authority !== undefined && findSigner(authority, order.by)?.accountId === account
  })
  if (authorized.length === 0 && !knowsClient(inputs.keyringOf(account), order.by)) {
    throw new RefusedOrder('unknown-client', 'The agent does not recognize this browser or CLI', {
      hint: 'Use a client that you have deployed with. Or authorize this one ("muster client link") while the coordinator is reachable.',
    })
  }
  requireValidExpiry(order.value, inputs.now)
  if (number <= inputs.lastSequenceOf(order.by)) {
    throw new RefusedOrder('repeated', 'The agent has already received this order or a later one', {
      hint: 'Try again.',
    })
  }
  // A bare name never means someone else's cluster.
  const matches = (item: Deployment) => {
    const prefix = item.owner === account ? '' : `${item.login}/`
    return item.cluster === cluster || (cluster.startsWith(prefix) && isListedAs(item, cluster.slice(prefix.length)))
  }
  const deployment = authorized.find(matches)
  if (deployment !== undefined) return { ...order, deployment }
  throw new RefusedOrder('unknown-cluster', `You have no cluster "${cluster}" on this agent`, {
    hint: 'Check the name, or try the agent of another cloud.',
  })
}

function decodeOrder(bytes: Uint8Array): Statement<ClusterOrder> {
  try {
    return readStatement('cluster-order', ClusterOrder, bytes)
  } catch (cause) {
    if (!(cause instanceof CodedError)) throw cause
    const code = cause.code === 'forged' ? 'forged' : 'protocol'
    throw new RefusedOrder(code, cause.message, { cause, hint: 'Update the agent or the CLI, whichever is older.' })
  }
}

/**
 * Rejects expired orders. Also rejects orders that expire too far in the future, because they could be withheld and
 * used later.
 */
function requireValidExpiry({ expiresAt }: ClusterOrder, now: number): void {
  const remaining = Date.parse(expiresAt) - now
  if (remaining > 0 && remaining <= MAX_ORDER_TTL_MS) return
  throw new RefusedOrder('expired', `The order has expired or is not valid yet: the agent's time is ${isoTime(now)}`, {
    hint: 'Try again. If that time differs from yours, correct whichever clock is wrong.',
  })
}
