import { type Static, Type } from 'typebox'
import { AccountId } from './accounts.ts'
import { idSchema, Timestamp } from './common.ts'
import { EntryNotice } from './entry-notices.ts'
import { MAX_KEYRING_VERSIONS, StatementText } from './keyring.ts'
import { AccessText, HandOver } from './machine-access.ts'
import { MachineId, MachineStatus, PinRequestId } from './machines.ts'

export const OrderId = idSchema('ord')

/** Largest sealed order or answer in characters (base64url): a context of 1 MiB fits. */
export const MAX_SEALED_CHARS = 2_000_000
/** Machines that one order may go to. */
export const MAX_ORDER_MACHINES = 200
/** Longest wait of a machine for orders: below the 60 s after which many proxies hang up. */
export const MAX_EXCHANGE_WAIT_MS = 50_000

/** A signed and sealed message, which the coordinator cannot read; see `orders/sealed.ts`. */
export const SealedText = Type.String({
  pattern: '^[A-Za-z0-9_-]+$',
  maxLength: MAX_SEALED_CHARS,
  description: 'base64url',
})

/**
 * `POST /orders`: leaves a sealed message for machines of the account.
 *
 * `now` is for a person who waits: a machine has two minutes to fetch it. `later` waits up to 30 days
 * for machines that are off, and replaces an earlier one of the same `topic`.
 */
export const NewOrder = Type.Object({
  machines: Type.Array(MachineId, { minItems: 1, maxItems: MAX_ORDER_MACHINES, uniqueItems: true }),
  body: SealedText,
  delivery: Type.Union([Type.Literal('now'), Type.Literal('later')], { default: 'now' }),
  /** Of a `later` order: the id of the context that it brings. */
  topic: Type.Optional(
    Type.String({
      maxLength: 40,
      pattern: '^[a-z0-9_-]+$',
      description: 'lower-case letters, digits, dashes and underscores',
    }),
  ),
})
export type NewOrder = Static<typeof NewOrder>

/** Its answer (201). */
export const IssuedOrder = Type.Object({ orderId: OrderId, expiresAt: Timestamp })
export type IssuedOrder = Static<typeof IssuedOrder>

/** One answer of a machine to an order, numbered from 1 for each machine. */
export const OrderAnswer = Type.Object({
  machineId: MachineId,
  number: Type.Integer({ minimum: 1 }),
  isLast: Type.Boolean(),
  body: SealedText,
})
export type OrderAnswer = Static<typeof OrderAnswer>

/** Body of the answer to a client that the machine does not know, to which nothing can be sealed: it cannot be opened. */
export const ANSWER_TO_STRANGERS = 'AA'

/**
 * State of an order at one machine: `waiting` to be fetched · `taken` · `done` it has said its last word ·
 * `expired` it was not fetched in time, taken back or replaced, or its machine fell silent or answered more than there is
 * room for
 */
export const DeliveryState = Type.Union([
  Type.Literal('waiting'),
  Type.Literal('taken'),
  Type.Literal('done'),
  Type.Literal('expired'),
])
export type DeliveryState = Static<typeof DeliveryState>

/**
 * `GET /orders/{id}?machine=&after=N&waitMs=M`: answers of one machine above N, and how far it is. Answers at once when
 * there is an answer or when the state differs from `?state=`. `DELETE /orders/{id}` takes back what was not fetched.
 */
export const OrderView = Type.Object({ state: DeliveryState, answers: Type.Array(OrderAnswer) })
export type OrderView = Static<typeof OrderView>

export const OrderQuery = Type.Object({
  machine: MachineId,
  after: Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER, default: 0 }),
  waitMs: Type.Integer({ minimum: 0, maximum: 25_000, default: 0 }),
  state: Type.Optional(DeliveryState),
})

/** Answers of one exchange, and orders that a machine works on at once. */
export const MAX_EXCHANGED = 20
/** Characters of all answers of one exchange: the machine sends the others with the next one. */
export const MAX_EXCHANGED_CHARS = MAX_SEALED_CHARS

/**
 * `POST /machines/self/exchange` with the machine token: the one request that a paired machine keeps open. It carries
 * the news of the machine, and is answered when there is something for it to do, or after `waitMs`. To send more, a
 * machine sends another one, which ends the first.
 */
export const MachineExchange = Type.Object({
  status: MachineStatus,
  /** Highest version of the keyring that it has seen; 0: none. */
  keyring: Type.Integer({ minimum: 0 }),
  /** Highest version of its `MachineAccess` that it has seen; 0: none. Left out by agents that obey nobody but the owner. */
  access: Type.Optional(Type.Integer({ minimum: 0 })),
  /** Its owner, as far as it knows. Left out by older agents, and by one that could not believe in a new owner. */
  owner: Type.Optional(AccountId),
  /** In order, at most `MAX_EXCHANGED_CHARS`; repeated until an exchange with them was answered. */
  answers: Type.Array(
    Type.Object({
      orderId: OrderId,
      number: Type.Integer({ minimum: 1 }),
      isLast: Type.Boolean(),
      body: SealedText,
    }),
    { maxItems: MAX_EXCHANGED },
  ),
  /** Orders that it has already; all others come again, so that a machine that was restarted can answer them. */
  holding: Type.Array(OrderId, { maxItems: MAX_EXCHANGED }),
  waitMs: Type.Integer({ minimum: 0, maximum: MAX_EXCHANGE_WAIT_MS }),
})
export type MachineExchange = Static<typeof MachineExchange>

/** Its answer. */
export const ExchangeAnswer = Type.Object({
  orders: Type.Array(Type.Object({ orderId: OrderId, body: SealedText })),
  /** Signed `Keyring`s above the version that the machine has seen, oldest first. */
  keyrings: Type.Array(StatementText, { maxItems: MAX_KEYRING_VERSIONS }),
  /** A signed `MachineAccess` above the version that the machine has seen. */
  access: Type.Optional(AccessText),
  /** It has another owner; repeated until it names her. */
  handOver: Type.Optional(HandOver),
  /** Its owner wants to see a PIN on its console; repeated until the status names it. Only for machines that know of it. */
  pinRequest: Type.Optional(PinRequestId),
  /** About the context of the status, for its console; left out when there is nothing to tell. No answer comes earlier for it. */
  notice: Type.Optional(EntryNotice),
})
export type ExchangeAnswer = Static<typeof ExchangeAnswer>
