import type { Keyring } from '@muster/protocol/wire/keyring.ts'
import type {
  Hardware,
  HistoryEntry,
  MachineReply,
  Order,
  Planned,
  UndoView,
  ViewPart,
} from '@muster/protocol/wire/order-messages.ts'
import type { MachineSnapshot, Proposal } from './orders-state.ts'

/** One kind of reply. */
export type Reply<T extends MachineReply['type']> = Extract<MachineReply, { readonly type: T }>

/** Parts of a view that were asked for. */
export interface Sight {
  readonly history?: HistoryEntry[]
  readonly undo?: UndoView
  readonly hardware?: Hardware
}

/** Who wants a change, and until when. */
export interface WorkOptions {
  /** Sign-in name of a guest, for the history; undefined: the owner. */
  readonly by: string | undefined
  readonly signal: AbortSignal
}

/** Input of `nextOrders`. Tickets are random, so they come with the events. */
export type OrderEvent =
  /** An order with a valid signature; whether the signer may give it is checked by `nextOrders`. */
  | {
      readonly type: 'ordered'
      readonly orderId: string
      readonly by: string
      readonly order: Order
      readonly snapshot: MachineSnapshot
    }
  /** An order that cannot be opened, or has no valid signature. */
  | { readonly type: 'unreadable'; readonly orderId: string }
  | {
      readonly type: 'looked'
      readonly orderId: string
      readonly ticket: string
      readonly snapshot: MachineSnapshot
      readonly sight: Sight
    }
  | {
      readonly type: 'planned'
      readonly orderId: string
      readonly ticket: string
      readonly proposal: Proposal
      /** From before the planning. */
      readonly snapshot: MachineSnapshot
      readonly answer: Pick<Planned, 'changes' | 'total' | 'diagnostics' | 'parameters'> | Reply<'refused'>
    }
  /** A view or plan failed. */
  | { readonly type: 'failed'; readonly orderId: string; readonly reply: Reply<'refused'> }
  | { readonly type: 'progressed'; readonly orderId: string; readonly progress: Reply<'progress'> }
  /** The change has ended, with success or without. */
  | {
      readonly type: 'ended'
      readonly orderId: string
      readonly reply: Reply<'finished'> | Reply<'refused'>
      readonly snapshot: MachineSnapshot
    }
  /** A client that has proved the PIN brings the clients whose orders count from now on. */
  | { readonly type: 'introduced'; readonly keyring: Keyring }
  /** The coordinator has these answers. */
  | { readonly type: 'heard'; readonly answers: readonly { readonly orderId: string; readonly number: number }[] }
  /** Signed keyrings as the coordinator hands them out, oldest first. */
  | { readonly type: 'keyrings'; readonly statements: readonly Uint8Array[] }
  /** The signed list of guests. */
  | { readonly type: 'access'; readonly statement: Uint8Array }
  /** The signed offer of the owner, its acceptance by another one, and newer keyrings of the former one. */
  | {
      readonly type: 'handed-over'
      readonly offer: Uint8Array
      readonly takeOver: Uint8Array
      readonly keyrings: readonly Uint8Array[]
    }

/** One kind of event. */
export type OrderEventOf<T extends OrderEvent['type']> = Extract<OrderEvent, { readonly type: T }>

/** Work to start once the new state is on disk. Answers are in the state. */
export type OrderEffect =
  | { readonly type: 'look'; readonly orderId: string; readonly parts: readonly ViewPart[] }
  | { readonly type: 'plan'; readonly orderId: string; readonly proposal: Proposal }
  /** `by`: sign-in name of the guest who wants it; left out for the owner. */
  | { readonly type: 'apply'; readonly orderId: string; readonly proposal: Proposal; readonly by?: string }
  | { readonly type: 'undo'; readonly orderId: string; readonly isForced: boolean; readonly by?: string }
