import type { Keyring, PartyKeys } from '@muster/protocol/wire/keyring.ts'
import type { MachineAccess } from '@muster/protocol/wire/machine-access.ts'
import type { ContextReference } from '@muster/protocol/wire/machines.ts'
import type { MachineReply, OrderRequest } from '@muster/protocol/wire/order-messages.ts'

/** A context that an order brings. */
export type Proposal = Omit<Extract<OrderRequest, { type: 'plan' }>, 'type'>

/** Ids of this machine and its owner's account. */
export interface OwnedMachine {
  readonly machineId: string
  readonly owner: { readonly accountId: string }
}

/** Clients of the owner, whose orders this machine obeys. */
export interface Authority {
  readonly machineId: string
  readonly accountId: string
  /** Sign-in name of an owner who has taken the machine over: its other record may still name the one before. */
  readonly heir?: string
  readonly keyring: Keyring
}

/** Guests, whose orders it obeys too. */
export interface SignedAccess {
  /** Signing key of the owner's client that has let them in. */
  readonly by: string
  readonly list: MachineAccess
}

/** An answer that the coordinator has not confirmed yet. */
export interface UnheardAnswer {
  readonly number: number
  readonly isLast: boolean
  /** Undefined for an unknown client: nothing can be sealed to it, but the order has to end. */
  readonly reply: MachineReply | undefined
}

/** An order from its arrival until its last answer is confirmed. */
export interface HeldOrder {
  readonly orderId: string
  readonly nonce: string
  /** Undefined: an unknown client. */
  readonly client: PartyKeys | undefined
  /** It changes the machine: a restart must not lose how it ended. */
  readonly isChange: boolean
  /** Number of the last answer. */
  readonly said: number
  readonly isOver: boolean
  readonly unheard: readonly UnheardAnswer[]
}

/** Permission for one change. */
export interface Ticket {
  readonly ticket: string
  /** Signing key of the client that has it. */
  readonly by: string
  /** The machine as it was then; see `MachineSnapshot`. */
  readonly mark: string
  /** The planned context; undefined: a ticket of a view, for undo and following. */
  readonly proposal: Proposal | undefined
}

/** The machine as an order finds it. */
export interface MachineSnapshot {
  /** Another one after each change, whoever made it. */
  readonly mark: string
  readonly context: ContextReference | undefined
  /** A context is being applied without an order: by hand, or because the cluster has changed. */
  readonly isBusy: boolean
}

/** The context whose new versions the machine takes by itself. */
export interface Following {
  readonly contextId: string
  /** A lower one on the machine was chosen on purpose: it does not follow then. */
  readonly version: number
}

/** A change that is being made. */
export interface OrderWork {
  readonly orderId: string
  readonly type: 'apply' | 'undo'
  /** The context that is applied or taken back. */
  readonly context: ContextReference | undefined
  readonly progress: { readonly done: number; readonly total: number } | undefined
}

/** An update that waits for the end of another change. */
export interface WaitingUpdate {
  readonly orderId: string
  readonly proposal: Proposal
}

/** State of all orders. */
export interface OrdersState {
  readonly authority: Authority
  /** Highest version of a keyring that was seen, believed or not: the coordinator need not send it again. */
  readonly keyringSeen: number
  /** Undefined: the owner alone is obeyed. */
  readonly access: SignedAccess | undefined
  /** The same for the list of guests. */
  readonly accessSeen: number
  /** The coordinator names another owner, without a proof that holds. Asked for again after a restart. */
  readonly isOwnerDisputed: boolean
  readonly held: readonly HeldOrder[]
  /** Oldest first. */
  readonly tickets: readonly Ticket[]
  readonly work: OrderWork | undefined
  readonly waiting: readonly WaitingUpdate[]
  readonly following: Following | undefined
  /** Highest version of each context that the machine has been given, newest last. */
  readonly versions: readonly Following[]
}

/** Orders under a new authority. */
export function ordersOf(authority: Authority): OrdersState {
  return {
    authority,
    keyringSeen: authority.keyring.version,
    access: undefined,
    accessSeen: 0,
    isOwnerDisputed: false,
    held: [],
    tickets: [],
    work: undefined,
    waiting: [],
    following: undefined,
    versions: [],
  }
}

/** State of a machine that knows no client of its owner, and so takes no orders. */
export function ordersWithoutClients({ machineId, accountId }: Omit<Authority, 'keyring'>): OrdersState {
  return ordersOf({ machineId, accountId, keyring: { accountId, version: 0, clients: [] } })
}

/** Whether the machine takes new versions of the context that it has. */
export function isFollowing(
  state: Pick<OrdersState, 'following'>,
  context: Pick<ContextReference, 'id' | 'version'> | undefined,
): boolean {
  const { following } = state
  return following !== undefined && context?.id === following.contextId && (context.version ?? 0) >= following.version
}
