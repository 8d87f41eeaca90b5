import type { Machine } from '../wire/machines.ts'
import { MAX_ORDER_MACHINES } from '../wire/orders.ts'
import type { OwnerClient } from './client.ts'
import { OrderError } from './order-error.ts'
import type { Proposal } from './owned-machine.ts'
import { sealOrder } from './send-order.ts'

/** Whether a machine takes new versions of this context by itself. */
export function followsContext(machine: Machine, contextId: string): boolean {
  return machine.status.isFollowing === true && machine.status.context?.id === contextId
}

/** Machines that a new version was sent to. */
export interface ToldFollowers {
  readonly told: readonly Machine[]
  /** They follow, but this client cannot speak with them; see `OwnerClient.keysOf`. */
  readonly unknown: readonly Machine[]
}

/**
 * Sends a new version to the machines that follow its context; those that are off get it when they are back.
 *
 * @param machines - of the account, all of them
 */
export async function tellFollowers(
  client: OwnerClient,
  machines: readonly Machine[],
  proposal: Proposal,
  signal?: AbortSignal,
): Promise<ToldFollowers> {
  const topic = proposal.context.id
  if (topic === undefined) return { told: [], unknown: [] }
  const followers = machines.filter((machine) => followsContext(machine, topic))
  const known = followers.filter((machine) => canSpeakWith(client, machine))
  for (let at = 0; at < known.length; at += MAX_ORDER_MACHINES) {
    const keys = known.slice(at, at + MAX_ORDER_MACHINES).map((machine) => client.keysOf(machine))
    const { body } = await sealOrder(client, keys, { type: 'update', ...proposal })
    const order = { machines: keys.map(({ machineId }) => machineId), body, delivery: 'later', topic } as const
    await client.api.orders.send(order, { signal })
  }
  return { told: known, unknown: followers.filter((machine) => !known.includes(machine)) }
}

/** Whether this client knows the keys of a machine. */
export function canSpeakWith(client: OwnerClient, machine: Machine): boolean {
  try {
    client.keysOf(machine)
    return true
  } catch (error) {
    if (error instanceof OrderError) return false
    throw error
  }
}
