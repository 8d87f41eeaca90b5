import type { Keyring, PartyKeys } from '@muster/protocol/wire/accounts/keyring.ts'
import type { ContextReference } from '@muster/protocol/wire/machines/machines.ts'
import type { MachineReply, OrderRequest } from '@muster/protocol/wire/orders/order-messages.ts'

/** A context sent in an order, or the previous context for an undo. */
export type Proposal = Omit<Extract<OrderRequest, { type: 'plan' }>, 'type'> & {
  /** These three are as in `ApplyRequest`. */
  readonly isUndo?: boolean
  readonly isAutomatic?: boolean
  readonly onlyWithdraws?: boolean
}

/** Ids of this machine and its owner's account. */
export interface OwnedMachine {
  readonly machineId: string
  readonly owner: { readonly accountId: string }
}

/** The owner and the owner's trusted clients. */
export interface Authority {
  readonly machineId: string
  readonly accountId: string
  readonly keyring: Keyring
}

/** A response that the coordinator has not acknowledged yet. */
export interface UnackedResponse {
  readonly number: number
  readonly isLast: boolean
  /** Undefined for an untrusted client: nothing can be sealed to it, but the order must still be finished. */
  readonly reply: MachineReply | undefined
}

/** An order, from its arrival until its last response is acknowledged. */
export interface PendingOrder {
  readonly orderId: string
  readonly nonce: string
  /** Undefined for an untrusted client. */
  readonly client: PartyKeys | undefined
  /** Whether the order changes the machine, in which case its result is saved across restarts. */
  readonly isChange: boolean
  /** Sequence number of the last response. */
  readonly lastSequence: number
  readonly isOver: boolean
  readonly unacked: readonly UnackedResponse[]
}

/** Permission for one change. */
export interface Ticket {
  readonly ticket: string
  /** Signing key of the client that it was issued to. */
  readonly by: string
  /** Fingerprint of the machine when the ticket was issued; see `MachineSnapshot`. */
  readonly fingerprint: string
  /** The planned context. Undefined for a view's ticket, which permits cancel and follow orders. */
  readonly proposal: Proposal | undefined
}

/** The machine's state when an order is handled. */
export interface MachineSnapshot {
  /** Changes after every apply or undo, regardless of who started it. */
  readonly fingerprint: string
  readonly context: ContextReference | undefined
  /** Whether a context is being applied without an order: manually, or because cluster values changed. */
  readonly isBusy: boolean
}

/** The context whose new versions are applied automatically. */
export interface Following {
  readonly contextId: string
  /** Minimum version. If the machine has an older one, that was deliberate and it does not follow. */
  readonly version: number
}

/** An apply or undo in progress. */
export interface OrderWork {
  readonly orderId: string
  readonly type: 'apply' | 'undo'
  /** The context being applied. */
  readonly context: ContextReference
  /** As in `ApplyRequest`. */
  readonly onlyWithdraws?: boolean
  readonly progress: { readonly done: number; readonly total: number } | undefined
}

/** An update that is queued behind another change. */
export interface WaitingUpdate {
  readonly orderId: string
  readonly proposal: Proposal
}

/** State of all orders. */
export interface OrdersState {
  readonly authority: Authority
  /** Highest keyring version seen, whether accepted or not, so that the coordinator does not resend it. */
  readonly keyringSeen: number
  readonly pending: readonly PendingOrder[]
  /** Oldest first. */
  readonly tickets: readonly Ticket[]
  readonly work: OrderWork | undefined
  readonly waiting: readonly WaitingUpdate[]
  readonly following: Following | undefined
  /** Highest version received of each context, most recent last. */
  readonly versions: readonly Following[]
}

/** Returns the initial state for an owner. */
export function ordersOf(authority: Authority): OrdersState {
  return {
    authority,
    keyringSeen: authority.keyring.version,
    pending: [],
    tickets: [],
    work: undefined,
    waiting: [],
    following: undefined,
    versions: [],
  }
}

/** Returns the state of a machine that has no trusted clients and therefore accepts no orders. */
export function ordersWithoutClients({ machineId, accountId }: Omit<Authority, 'keyring'>): OrdersState {
  return ordersOf({ machineId, accountId, keyring: { accountId, version: 0, clients: [] } })
}

/** Whether new versions of the machine's current context are applied automatically. */
export function isFollowing(
  state: Pick<OrdersState, 'following'>,
  context: Pick<ContextReference, 'id' | 'version'> | undefined,
): boolean {
  const { following } = state
  return following !== undefined && context?.id === following.contextId && (context.version ?? 0) >= following.version
}
