import { knowsClient } from '@muster/protocol/orders/keyring.ts'
import { OrderError } from '@muster/protocol/orders/order-error.ts'
import { isAcceptedBy } from '@muster/protocol/orders/ownership-transfer.ts'
import { readStatement } from '@muster/protocol/orders/statement.ts'
import type { PartyKeys } from '@muster/protocol/wire/accounts/keyring.ts'
import { MachineAccess, TakeOver } from '@muster/protocol/wire/machines/machine-access.ts'
import { type OrdersState, ordersOf } from './orders-state.ts'
import { respond } from './orders-step.ts'
import { refusal } from './refusals.ts'

/** An authorized sender of an order. */
export interface OrderSender {
  readonly keys: PartyKeys
  /** The guest's login; undefined for the owner. */
  readonly guest: string | undefined
}

/**
 * Authorizes an order's signer: a client of the owner, or of a guest on a list that the owner signed for this machine.
 * Checked for every order, so a guest list becomes invalid as soon as its signer is removed.
 * @returns undefined if the signer is not authorized
 */
export function authorizeSender(
  { authority, access }: Pick<OrdersState, 'authority' | 'access'>,
  order: { readonly by: string; readonly accountId: string },
): OrderSender | undefined {
  const find = (clients: readonly PartyKeys[] = []) => clients.find(({ signing }) => signing === order.by)
  if (order.accountId === authority.accountId) return sender(find(authority.keyring.clients), undefined)
  if (access === undefined || !knowsClient(authority.keyring, access.by)) return undefined
  const guest = access.list.guests.find(({ accountId }) => accountId === order.accountId)
  return sender(find(guest?.clients), guest?.login)
}

function sender(client: PartyKeys | undefined, guest: string | undefined): OrderSender | undefined {
  return client && { keys: { signing: client.signing, sealing: client.sealing }, guest }
}

/** Accepts a signed guest list. Ignores one that is outdated, for another machine, or not signed by the owner. */
export function acceptAccess(state: OrdersState, statement: Uint8Array): OrdersState {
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
 * Transfers the machine to the new owner named in the offer, if that account has accepted. Its clients replace all
 * others, and the guest list is cleared. An apply in progress continues.
 */
export function changeOwner(before: OrdersState, transferList: Uint8Array, acceptance: Uint8Array): OrdersState {
  const state = acceptAccess(before, transferList)
  const heir = acceptedHeir(state, acceptance)
  if (heir === undefined) return { ...state, isOwnerDisputed: true }
  const { machineId } = state.authority
  const { pending, versions, work, waiting } = state
  const next = { ...ordersOf({ machineId, accountId: heir.keyring.accountId, ...heir }), pending, versions, work }
  // Reject the previous owner's waiting updates.
  return waiting.reduce((sum, { orderId }) => respond(sum, orderId, { reply: refusal('not-following') }), next)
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
