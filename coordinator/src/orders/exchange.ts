import type { EntryNotice } from '@muster/protocol/wire/entry-notices.ts'
import type { ExchangeResponse, MachineExchange } from '@muster/protocol/wire/orders.ts'
import { ApiError } from '../http/api-error.ts'
import { fitAnswer } from '../http/fit-answer.ts'
import type { Look } from '../http/long-poll.ts'
import { createOneOpenRequest } from '../http/one-open-request.ts'
import { openPinRequest } from '../machines/pin-requests.ts'
import { isOnline, noticeFor } from '../machines/present.ts'
import { isUnchanged, recordStatus } from '../machines/report.ts'
import { createSightings } from '../machines/sightings.ts'
import { readNotices } from '../market/notices.ts'
import type { Parts } from '../parts.ts'
import type { StoredMachine } from '../store/machines.ts'
import type { OpenOrder } from '../store/orders.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'
import { keyringTopic, machineTopic, orderTopic } from '../topics.ts'
import { TAKEN_MS } from './delivery.ts'
import { permittedOrders } from './order-rights.ts'
import { takeAnswers } from './take-answers.ts'

const NOTHING: ExchangeResponse = { orders: [], keyrings: [] }

/**
 * Takes the report of a machine, then waits until there is something for it to do, the time is over, or the same machine
 * asks anew.
 *
 * @throws {ApiError} not-signed-in, too-many-streams; the report is taken all the same in the latter case
 */
export type Exchange = (
  machine: StoredMachine,
  wish: MachineExchange,
  request: OpenRequest,
) => Promise<ExchangeResponse>

/** The request that waits. */
export interface OpenRequest {
  /** Aborts when the connection is closed. */
  readonly closed: AbortSignal
  /** Gives the memory of the answers back, which are stored. */
  readonly release: () => void
  /** Counts a large answer before it is read. @throws {ApiError} slow-down */
  readonly reserve: (bytes: number) => void
}

/** Creates the exchanges of one process. */
export function createExchange(parts: Parts): Exchange {
  const { store, clock, limits } = parts
  const openRequest = createOneOpenRequest(parts, limits.waitingMachines)
  const sightings = createSightings(parts, (tx, seen, at) => tx.machines.seen(seen, at))

  /** @throws {ApiError} not-signed-in — its owner has forgotten it while it waited */
  async function look({ tokenHash }: StoredMachine, wish: MachineExchange): Promise<Look> {
    const { read } = store
    const machine = await read.machines.byToken(tokenHash)
    if (machine === undefined) throw new ApiError('not-signed-in')
    const { id, ownerId } = machine
    if (openPinRequest(machine, wish.status, clock.now()) !== undefined) return { isNews: true, nextEnd: undefined }
    if (isUnaware(machine, wish)) return { isNews: true, nextEnd: undefined }
    const fresh = await freshOf(read, machine, wish, clock.now())
    if (fresh.length > 0) return { isNews: true, nextEnd: undefined }
    const keyrings = await read.keyrings.after(ownerId, wish.keyring)
    if (keyrings.length > 0) return { isNews: true, nextEnd: undefined }
    return { isNews: (await newAccess(read, id, wish)) !== undefined, nextEnd: undefined }
  }

  return (machine, wish, request) => {
    const { id, ownerId } = machine
    return openRequest({ id, ownerId, closed: request.closed }, async (wait) => {
      if (machine.formerOwnerId !== null && wish.owner === ownerId) {
        await store.write((tx) => endHandOver(tx, machine))
      }
      const isAsBefore = isOnline(machine, clock.now()) && isUnchanged(machine, wish)
      if (isAsBefore) sightings.note(id)
      else await store.write((tx) => recordStatus(parts, tx, machine, wish))
      if (wish.responses.length > 0) {
        await store.write((tx) => takeAnswers(parts, tx, machine, wish.responses))
        // They may be megabytes, and the exchange waits for a minute.
        wish.responses.length = 0
        request.release()
      }
      const topics = [machineTopic(id), keyringTopic(ownerId)]
      const isNews = await wait({ topics, waitMs: wish.waitMs, look: () => look(machine, wish) })
      const answer = isNews ? await giveNews(parts, machine, wish, request) : NOTHING
      const notice = await readNotice(store.read, { ...machine, status: wish.status })
      return notice === undefined ? answer : { ...answer, notice }
    })
  }
}

/** What there is to say about the context of a machine. */
async function readNotice(read: Repositories, machine: StoredMachine): Promise<EntryNotice | undefined> {
  const { id } = machine.status.context ?? {}
  return id === undefined ? undefined : noticeFor(machine, await readNotices(read, [id]))
}

/** Gives a machine what there is for it. An answer that gets lost is given again, as the machine does not hold the orders. */
async function giveNews(
  parts: Parts,
  machine: StoredMachine,
  wish: MachineExchange,
  { reserve }: OpenRequest,
): Promise<ExchangeResponse> {
  const { store, clock } = parts
  return store.write(async (tx) => {
    const current = (await tx.machines.byToken(machine.tokenHash)) ?? machine
    if (isUnaware(current, wish)) return await tellOfOwner(tx, current, wish)
    const keyrings = [...(await tx.keyrings.after(current.ownerId, wish.keyring))]
    const { items: fresh, bytes } = fitAnswer(await freshOf(tx, current, wish, clock.now()))
    reserve(bytes)
    const bodies = await tx.orders.bodies(fresh.map(({ orderId }) => orderId))
    for (const order of fresh) if (order.state === 'waiting') await take(tx, current, order, clock.now())
    const pinRequest = openPinRequest(current, wish.status, clock.now())
    const access = await newAccess(tx, machine.id, wish)
    return {
      orders: fresh.map(({ orderId }) => ({ orderId, body: bodies.get(orderId) ?? '' })),
      keyrings,
      ...(access === undefined ? {} : { access }),
      ...(pinRequest === undefined ? {} : { pinRequest: pinRequest.id }),
    }
  })
}

/** Whether a machine has another owner, and does not know it. Older agents cannot be told. */
function isUnaware({ formerOwnerId, ownerId }: StoredMachine, { owner }: MachineExchange): boolean {
  return formerOwnerId !== null && owner !== undefined && owner !== ownerId
}

/** Nothing else before that: the machine would not obey the new owner. The signer of the offer may be new to it, too. */
async function tellOfOwner(
  tx: Transaction,
  { id, formerOwnerId }: StoredMachine,
  wish: MachineExchange,
): Promise<ExchangeResponse> {
  const keyrings = [...(await tx.keyrings.after(formerOwnerId ?? '', wish.keyring))]
  const transfer = await tx.machineAccess.transfer(id)
  return { orders: [], keyrings, ...(transfer === undefined ? {} : { transfer }) }
}

async function endHandOver(tx: Transaction, { tokenHash, ownerId }: StoredMachine): Promise<void> {
  const machine = await tx.machines.byToken(tokenHash)
  // Meanwhile somebody else may have taken it over.
  if (machine?.ownerId !== ownerId) return
  await tx.machineAccess.endHandOver(machine.id)
  await tx.machines.update({ ...machine, formerOwnerId: null })
}

async function take(tx: Transaction, machine: StoredMachine, order: OpenOrder, now: number): Promise<void> {
  const { orderId } = order
  const endsAt = Math.max(order.endsAt, now + TAKEN_MS)
  await tx.orders.change({ orderId, machineId: machine.id }, { state: 'taken', endsAt })
  tx.notify(orderTopic(orderId))
  await tx.events.append({
    accountId: machine.ownerId,
    at: now,
    type: 'machine-order',
    subject: machine.id,
    actor: machine.id,
    data: { orderId, state: 'taken' },
  })
}

/** Orders that the machine does not hold yet. */
async function freshOf(
  read: Repositories,
  machine: StoredMachine,
  { received: holding }: MachineExchange,
  now: number,
) {
  const open = await read.orders.openOf(machine.id, now)
  const fresh = open.filter(({ orderId }) => !holding.includes(orderId))
  return await permittedOrders(read, machine, fresh, now)
}

/** The list of guests, if the machine has not seen it; older agents obey none. */
async function newAccess(read: Repositories, machineId: string, { access }: MachineExchange) {
  return access === undefined ? undefined : await read.machineAccess.after(machineId, access)
}
