import { knowsClient } from '@muster/protocol/orders/keyring.ts'
import { OrderError } from '@muster/protocol/orders/order-error.ts'
import { readStatement } from '@muster/protocol/orders/statement.ts'
import { isAcceptedBy } from '@muster/protocol/orders/take-over.ts'
import type { PartyKeys } from '@muster/protocol/wire/keyring.ts'
import { MachineAccess, TakeOver } from '@muster/protocol/wire/machine-access.ts'
import { type OrdersState, ordersOf } from './orders-state.ts'
import { say } from './orders-step.ts'
import { refusal } from './refusals.ts'

/** A client whose order counts. */
export interface OrderGiver {
  readonly keys: PartyKeys
  /** Sign-in name of a guest; undefined: the owner. */
  readonly guest: string | undefined
}

/**
 * The client of an order: one of the owner, or of a guest that a client of the owner has signed for this machine. Checked anew
 * for each order, so that a list is void as soon as its signer is removed.
 *
 * @returns undefined for all others
 */
export function giverOf(
  { authority, access }: Pick<OrdersState, 'authority' | 'access'>,
  order: { readonly by: string; readonly accountId: string },
): OrderGiver | undefined {
  const find = (clients: readonly PartyKeys[] = []) => clients.find(({ signing }) => signing === order.by)
  if (order.accountId === authority.accountId) return giver(find(authority.keyring.clients), undefined)
  if (access === undefined || !knowsClient(authority.keyring, access.by)) return undefined
  const guest = access.list.guests.find(({ accountId }) => accountId === order.accountId)
  return giver(find(guest?.clients), guest?.login)
}

function giver(client: PartyKeys | undefined, guest: string | undefined): OrderGiver | undefined {
  return client && { keys: { signing: client.signing, sealing: client.sealing }, guest }
}

/** Takes a signed list of guests; one that is older, for another machine, or not of the owner changes nothing. */
export function takeAccess(state: OrdersState, statement: Uint8Array): OrdersState {
  try {
    const { by, value: list } = readStatement('machine-access', MachineAccess, statement)
    const seen = { ...state, accessSeen: Math.max(state.accessSeen, list.version) }
    const { accountId, machineId, keyring } = state.authority
    const isMeant = list.accountId === accountId && list.machineId === machineId && knowsClient(keyring, by)
    return isMeant && list.version > (state.access?.list.version ?? 0) ? { ...seen, access: { by, list } } : seen
  } catch (error) {
    if (!(error instanceof OrderError)) throw error
    return state
  }
}

/**
 * Gives the machine to the heir that its owner has named, if the heir has accepted. Her clients take the place of all others, and
 * guests have to be let in again. What is being applied goes on.
 */
export function changeOwner(before: OrdersState, offer: Uint8Array, acceptance: Uint8Array): OrdersState {
  const state = takeAccess(before, offer)
  const heir = acceptedHeir(state, acceptance)
  if (heir === undefined) return { ...state, isOwnerDisputed: true }
  const { machineId } = state.authority
  const { held, versions, work, waiting } = state
  const next = { ...ordersOf({ machineId, accountId: heir.keyring.accountId, ...heir }), held, versions, work }
  // Of the former owner.
  return waiting.reduce((sum, { orderId }) => say(sum, orderId, { reply: refusal('not-following') }), next)
}

function acceptedHeir({ authority, access }: OrdersState, acceptance: Uint8Array) {
  try {
    const accepted = readStatement('take-over', TakeOver, acceptance)
    if (access === undefined || !knowsClient(authority.keyring, access.by)) return undefined
    const { list } = access
    const guest = list.guests.find(({ accountId }) => accountId === list.heir)
    const isMeant = accepted.value.machineId === authority.machineId && isAcceptedBy(accepted, guest, list.version)
    return guest !== undefined && isMeant ? { heir: guest.login, keyring: accepted.value.keyring } : undefined
  } catch (error) {
    if (!(error instanceof OrderError)) throw error
    return undefined
  }
}
