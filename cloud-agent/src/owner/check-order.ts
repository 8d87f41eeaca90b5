import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { knowsClient } from '@muster/protocol/orders/keyring.ts'
import { readStatement, type Statement } from '@muster/protocol/orders/statement.ts'
import { ClusterOrder, MAX_ORDER_LIFE_MS, type OrderRefusal } from '@muster/protocol/wire/cluster-orders.ts'
import type { Keyring } from '@muster/protocol/wire/keyring.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Deployment } from '../deployments/open-deployment.ts'

/** An order that the agent does not obey. Strangers learn nothing from it. */
export class RefusedOrder extends CodedError<OrderRefusal> {}

/** By what an order is judged. */
export interface OrderFacts {
  /** PeerId of this agent. */
  readonly self: string
  /** Clients of an account; undefined when the agent knows none. */
  keyringOf(account: string): Keyring | undefined
  readonly deployments: Iterable<Deployment>
  /** Number of the last order of a client; 0 before the first. */
  numberOf(client: string): number
  /** Epoch milliseconds. */
  readonly now: number
}

/** An order that may be obeyed. */
export interface CheckedOrder extends Statement<ClusterOrder> {
  readonly deployment: Deployment
}

/**
 * Checks an order. Only a client of the owner learns more than that it is refused.
 *
 * @throws {RefusedOrder} protocol, forged, unknown-client, expired, repeated, unknown-cluster
 */
export function checkOrder(bytes: Uint8Array, facts: OrderFacts): CheckedOrder {
  const order = read(bytes)
  const { agent, account, cluster, number } = order.value
  if (agent !== facts.self) throw new RefusedOrder('forged', 'The order is for another agent')
  if (!knowsClient(facts.keyringOf(account), order.by)) {
    throw new RefusedOrder('unknown-client', 'The agent does not know this browser or command line', {
      hint: 'Use one with which you have deployed. Or let this one in ("muster client link") while the coordinator answers.',
    })
  }
  requireTime(order.value, facts.now)
  if (number <= facts.numberOf(order.by)) {
    throw new RefusedOrder('repeated', 'The agent has already seen this order, or a later one', { hint: 'Try again.' })
  }
  const isMeant = (one: Deployment) => one.cluster === cluster || one.name === cluster
  const deployment = [...facts.deployments].find((one) => isMeant(one) && one.owner === account)
  if (deployment !== undefined) return { ...order, deployment }
  throw new RefusedOrder('unknown-cluster', `The agent has no cluster "${cluster}" of yours`, {
    hint: 'Ask the agent of another cloud, or look at the name.',
  })
}

function read(bytes: Uint8Array): Statement<ClusterOrder> {
  try {
    return readStatement('cluster-order', ClusterOrder, bytes)
  } catch (cause) {
    if (!(cause instanceof CodedError)) throw cause
    const code = cause.code === 'forged' ? 'forged' : 'protocol'
    throw new RefusedOrder(code, cause.message, { cause, hint: 'Update the older of agent and command line.' })
  }
}

/** An order that is valid for long could be kept back and used later. */
function requireTime({ expiresAt }: ClusterOrder, now: number): void {
  const left = Date.parse(expiresAt) - now
  if (left > 0 && left <= MAX_ORDER_LIFE_MS) return
  throw new RefusedOrder('expired', `The order is not valid now: at the agent it is ${isoTime(now)}`, {
    hint: 'Try again. If the time differs from yours, set the clock that is wrong.',
  })
}
