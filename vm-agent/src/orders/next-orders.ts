import { knowsClient, takeKeyrings } from '@muster/protocol/orders/keyring.ts'
import { OrderError } from '@muster/protocol/orders/order-error.ts'
import { readStatement } from '@muster/protocol/orders/statement.ts'
import { Keyring } from '@muster/protocol/wire/keyring.ts'
import type { OrderRequest } from '@muster/protocol/wire/order-messages.ts'
import { MAX_EXCHANGED } from '@muster/protocol/wire/orders.ts'
import { endWork, startWork, update } from './next-change.ts'
import type { OrderEvent, OrderEventOf } from './order-events.ts'
import { changeOwner, giverOf, takeAccess } from './order-givers.ts'
import { type HeldOrder, isFollowing, type MachineSnapshot, type OrdersState, type Ticket } from './orders-state.ts'
import { heldOrder, type OrdersStep, say, stay } from './orders-step.ts'
import { isWorthTelling } from './progress.ts'
import { refusal } from './refusals.ts'

/** Most valid tickets; the oldest is dropped first. */
const MAX_TICKETS = 20
/** Most tickets with a context, whose text may have 1 MiB. */
const MAX_PLANS = 4
/** Progress answers for one order. */
const MAX_PROGRESS_ANSWERS = 100

/**
 * Orders of a machine as a pure function from state and event to the next state and effects. Total: orders that are forbidden,
 * repeated or too late change nothing and never throw.
 */
export function nextOrders(state: OrdersState, event: OrderEvent): OrdersStep {
  switch (event.type) {
    case 'ordered':
      return onOrdered(state, event)
    case 'unreadable':
      return stay(isWelcome(state, event.orderId) ? turnAway(state, event.orderId) : state)
    case 'looked':
      return stay(onLooked(state, event))
    case 'planned':
      return stay(onPlanned(state, event))
    case 'failed':
      return stay(say(state, event.orderId, { reply: event.reply }))
    case 'progressed':
      return stay(onProgressed(state, event))
    case 'ended':
      return endWork(state, event)
    case 'introduced':
      return stay(onIntroduced(state, event))
    case 'heard':
      return stay(onHeard(state, event))
    case 'keyrings':
      return stay(onKeyrings(state, event))
    case 'access':
      return stay(takeAccess(state, event.statement))
    case 'handed-over':
      return stay(onHandedOver(state, event))
  }
}

/** A repeated order is answered already; one above the limit will come again. */
function isWelcome(state: OrdersState, orderId: string): boolean {
  return heldOrder(state, orderId) === undefined && state.held.length < MAX_EXCHANGED
}

function onOrdered(state: OrdersState, event: OrderEventOf<'ordered'>): OrdersStep {
  const { orderId, by, order, snapshot } = event
  if (!isWelcome(state, orderId)) return stay(state)
  const giver = giverOf(state, { by, accountId: order.accountId })
  if (giver === undefined || !order.machines.includes(state.authority.machineId)) return stay(turnAway(state, orderId))
  const held = hold(state, { ...NEW_ORDER, orderId, nonce: order.nonce, client: giver.keys })
  return obey(held, { orderId, by, guest: giver.guest, request: order.request, snapshot })
}

const NEW_ORDER = { isChange: false, said: 0, isOver: false, unheard: [] } as const

function hold(state: OrdersState, order: HeldOrder): OrdersState {
  return { ...state, held: [...state.held, order] }
}

/** Ends the order for the coordinator, which would send it again and again, with an answer that cannot be opened. */
function turnAway(state: OrdersState, orderId: string): OrdersState {
  const held = hold(state, { ...NEW_ORDER, orderId, nonce: '', client: undefined })
  return say(held, orderId, { reply: undefined })
}

interface Wish {
  readonly orderId: string
  readonly by: string
  /** Sign-in name; undefined: the owner. */
  readonly guest: string | undefined
  readonly request: OrderRequest
  readonly snapshot: MachineSnapshot
}

function obey(state: OrdersState, wish: Wish): OrdersStep {
  const { orderId, request, snapshot, guest } = wish
  const refuse = (code: Parameters<typeof refusal>[0]) => stay(say(state, orderId, { reply: refusal(code) }))
  if (request.type === 'look') return { state, effects: [{ type: 'look', orderId, parts: request.parts }] }
  if (guest !== undefined && (request.type === 'update' || request.type === 'follow')) return refuse('owner-only')
  if (request.type === 'update') {
    const { type: _, ...proposal } = request
    return update(state, { orderId, proposal }, snapshot)
  }
  if (state.work !== undefined || snapshot.isBusy) return refuse('busy')
  if (request.type === 'plan') {
    const { type: _, ...proposal } = request
    return { state, effects: [{ type: 'plan', orderId, proposal }] }
  }
  const ticket = state.tickets.find((one) => isGood(one, wish, request.ticket))
  if (ticket === undefined) return refuse('ticket-stale')
  const who = guest === undefined ? {} : { by: guest }
  switch (request.type) {
    case 'apply': {
      const { proposal } = ticket
      if (proposal === undefined) return refuse('ticket-stale')
      return startWork(state, { type: 'apply', orderId, proposal, ...who })
    }
    case 'undo':
      return startWork(state, { type: 'undo', orderId, isForced: request.isForced, ...who }, snapshot.context)
    case 'follow':
      return follow(state, wish, request.isFollowing)
  }
}

function isGood(ticket: Ticket, { by, snapshot }: Wish, text: string): boolean {
  return ticket.ticket === text && ticket.by === by && ticket.mark === snapshot.mark
}

function follow(state: OrdersState, { orderId, snapshot }: Wish, isWanted: boolean): OrdersStep {
  const { id, version } = snapshot.context ?? {}
  if (isWanted && (id === undefined || version === undefined))
    return stay(say(state, orderId, { reply: refusal('no-context') }))
  const following = isWanted && id !== undefined && version !== undefined ? { contextId: id, version } : undefined
  return { state: { ...state, following, tickets: [] }, effects: [{ type: 'look', orderId, parts: [] }] }
}

function onLooked(state: OrdersState, event: OrderEventOf<'looked'>): OrdersState {
  const { orderId, ticket, snapshot, sight } = event
  const { context } = snapshot
  const reply = {
    type: 'view',
    ticket,
    ...(context === undefined ? {} : { context }),
    isFollowing: isFollowing(state, context),
    isApplying: state.work !== undefined || snapshot.isBusy,
    ...sight,
  } as const
  return say(giveTicket(state, event, undefined), orderId, { reply })
}

function onPlanned(state: OrdersState, event: OrderEventOf<'planned'>): OrdersState {
  const { orderId, ticket, proposal, snapshot, answer } = event
  if ('type' in answer) return say(state, orderId, { reply: answer })
  const present = snapshot.context === undefined ? {} : { present: snapshot.context }
  return say(giveTicket(state, event, proposal), orderId, { reply: { type: 'planned', ticket, ...present, ...answer } })
}

function giveTicket(
  state: OrdersState,
  { orderId, ticket, snapshot }: OrderEventOf<'looked' | 'planned'>,
  proposal: Ticket['proposal'],
): OrdersState {
  const by = heldOrder(state, orderId)?.client?.signing
  if (by === undefined) return state
  const plans = state.tickets.filter((one) => one.proposal !== undefined)
  const isTooMuch = proposal !== undefined && plans.length >= MAX_PLANS
  const kept = isTooMuch ? state.tickets.filter((one) => one !== plans[0]) : state.tickets
  return { ...state, tickets: [...kept, { ticket, by, mark: snapshot.mark, proposal }].slice(-MAX_TICKETS) }
}

function onProgressed(state: OrdersState, { orderId, progress }: OrderEventOf<'progressed'>): OrdersState {
  const { work } = state
  if (work?.orderId !== orderId) return state
  const { index, total, phase } = progress
  const next = { ...state, work: { ...work, progress: { done: phase === 'started' ? index - 1 : index, total } } }
  const hasRoom = (heldOrder(state, orderId)?.said ?? 0) < MAX_PROGRESS_ANSWERS
  return hasRoom && isWorthTelling(progress) ? say(next, orderId, { reply: progress, isLast: false }) : next
}

/** Takes the keyring whatever its version is: the PIN proves more than an older keyring. */
function onIntroduced(state: OrdersState, { keyring }: OrderEventOf<'introduced'>): OrdersState {
  return { ...state, authority: { ...state.authority, keyring }, keyringSeen: keyring.version, tickets: [] }
}

function onHeard(state: OrdersState, { answers }: OrderEventOf<'heard'>): OrdersState {
  const isHeard = (orderId: string, number: number) =>
    answers.some((answer) => answer.orderId === orderId && answer.number === number)
  const held = state.held
    .map((order) => ({ ...order, unheard: order.unheard.filter(({ number }) => !isHeard(order.orderId, number)) }))
    .filter((order) => !order.isOver || order.unheard.length > 0)
  return { ...state, held }
}

function onKeyrings(state: OrdersState, { statements }: OrderEventOf<'keyrings'>): OrdersState {
  const keyring = takeKeyrings(state.authority.keyring, statements)
  const keyringSeen = Math.max(state.keyringSeen, ...statements.map(versionOf))
  if (keyring === state.authority.keyring) return { ...state, keyringSeen }
  const tickets = state.tickets.filter(({ by }) => knowsClient(keyring, by))
  return { ...state, authority: { ...state.authority, keyring }, keyringSeen, tickets }
}

/** The client that has signed the offer may have been removed while the machine was off, or be new to it. */
function onHandedOver(state: OrdersState, { offer, takeOver, keyrings }: OrderEventOf<'handed-over'>): OrdersState {
  const next = changeOwner(state, offer, takeOver)
  if (!next.isOwnerDisputed || keyrings.length === 0) return next
  return changeOwner(onKeyrings(state, { type: 'keyrings', statements: keyrings }), offer, takeOver)
}

/** Also for a keyring that is not accepted, which would otherwise come again with each exchange. */
function versionOf(statement: Uint8Array): number {
  try {
    return readStatement('keyring', Keyring, statement).value.version
  } catch (error) {
    if (!(error instanceof OrderError)) throw error
    return 0
  }
}
