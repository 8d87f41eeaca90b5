import { printable } from '@muster/protocol/encoding/printable.ts'
import type { ContextReference } from '@muster/protocol/wire/machines.ts'
import type { PairingRecord } from '../machine/pairing-record.ts'
import { ordersFor } from '../orders/orders-record.ts'
import { isFollowing } from '../orders/orders-state.ts'

/** Clients that a paired machine obeys, and whether it applies new versions by itself. */
export interface OrdersStatus {
  /** Names of browsers and command lines. */
  readonly clients: readonly string[]
  readonly isFollowing: boolean
}

/** Undefined: the machine has no owner. @throws {AgentError} state-damaged, state-unusable */
export async function readOrdersStatus(
  stateDir: string,
  pairing: PairingRecord | undefined,
  context: ContextReference | undefined,
): Promise<OrdersStatus | undefined> {
  if (pairing === undefined) return undefined
  const state = await ordersFor(stateDir, pairing)
  return {
    clients: state.authority.keyring.clients.map(({ name }) => name),
    isFollowing: isFollowing(state, context),
  }
}

/** The same in words, by labels. */
export function ordersLines(status: OrdersStatus | undefined): readonly (readonly [string, string])[] {
  if (status === undefined) return []
  const { clients } = status
  const names = clients.length === 0 ? 'no client yet; see muster-agent pair --add' : clients.map(printable).join(', ')
  return [
    ['obeys', names],
    ['follows', status.isFollowing ? 'new versions of its context are applied by themselves' : 'no'],
  ]
}
