import { withRetries } from '../api/with-retries.ts'
import { encodeBase64url } from '../encoding/bytes.ts'
import type { PollClock } from '../ports.ts'
import type { MachineKeys } from '../wire/keyring.ts'
import { type MachineReply, type Order, type OrderRequest, SignedReply } from '../wire/order-messages.ts'
import { ANSWER_TO_STRANGERS, type DeliveryState, type NewOrder, type OrderView } from '../wire/orders.ts'
import type { OwnerClient } from './client.ts'
import { OrderError } from './order-error.ts'
import { openSealed, sealFor } from './sealed.ts'
import { readStatement, signStatement } from './statement.ts'

/** Time limit, and its clock. */
export interface Patience {
  readonly clock: PollClock
  readonly signal: AbortSignal
  /** Longest wait for the next sign of the machine. */
  readonly silenceMs: number
}

const POLL_MS = 25_000
/** A coordinator that answers polls at once, without news, is asked at this pace. */
const EMPTY_PAUSE_MS = 250

/** Signs an order, and seals it to the machines that it is for. */
export async function sealOrder(
  client: OwnerClient,
  machines: readonly MachineKeys[],
  request: OrderRequest,
): Promise<{ readonly nonce: string; readonly body: string }> {
  const nonce = encodeBase64url(client.random.bytes(16))
  const { accountId } = client
  const order: Order = { accountId, machines: machines.map(({ machineId }) => machineId), nonce, request }
  const recipients = machines.map(({ sealing }) => sealing)
  return { nonce, body: await sealFor(recipients, signStatement('order', order, client.party.signer)) }
}

/**
 * Sends an order to one machine, and gives what it says, until its last word.
 *
 * @throws {OrderError} machine-silent, forged, protocol, too-large
 */
export async function* sendOrder(
  client: OwnerClient,
  machine: MachineKeys,
  request: OrderRequest,
  patience: Patience,
): AsyncGenerator<MachineReply, void> {
  const { clock, signal, silenceMs } = patience
  const { nonce, body } = await sealOrder(client, [machine], request)
  const order: NewOrder = { machines: [machine.machineId], body, delivery: 'now' }
  const { orderId } = await withRetries(() => client.api.orders.send(order, { signal }), clock, signal)
  let after = 0
  let state: DeliveryState = 'waiting'
  let heardAt = clock.monotonic()
  for (;;) {
    const asked = clock.monotonic()
    const known: DeliveryState = state
    const left = heardAt + silenceMs - asked
    if (left <= 0) throw silent(silenceMs)
    const query = { after, state, waitMs: Math.min(POLL_MS, Math.ceil(left)), signal }
    const view: OrderView = await withRetries(
      () => client.api.orders.answers(orderId, machine.machineId, query),
      clock,
      signal,
    )
    state = view.state
    for (const answer of view.answers) {
      const { reply, isLast } = await openReply(client, machine, { nonce, number: after + 1, body: answer.body })
      after += 1
      heardAt = clock.monotonic()
      yield reply
      if (isLast) return
    }
    if (state === 'expired') throw silent(clock.monotonic() - heardAt)
    if (state !== known) heardAt = clock.monotonic()
    else if (view.answers.length === 0 && clock.monotonic() - asked < EMPTY_PAUSE_MS)
      await clock.sleep(EMPTY_PAUSE_MS, signal)
  }
}

interface Due {
  readonly nonce: string
  readonly number: number
  readonly body: string
}

/** Opens the reply that is due: any other one was repeated, left out or exchanged on its way. */
async function openReply(client: OwnerClient, machine: MachineKeys, due: Due): Promise<SignedReply> {
  if (due.body === ANSWER_TO_STRANGERS && machine.accountId !== client.accountId) throw notAdmitted()
  const { by, value } = readStatement('reply', SignedReply, await openSealed(client.party.identity, due.body))
  const isDue = value.nonce === due.nonce && value.number === due.number && value.machineId === machine.machineId
  if (by === machine.signing && isDue) return value
  throw new OrderError('forged', 'An answer does not belong to this order and machine', {
    hint: 'Try again. If it happens again, someone may be altering messages between you and the machine.',
  })
}

/** Of a machine of somebody else. */
function notAdmitted(): OrderError {
  return new OrderError('unknown-client', 'The machine does not obey this browser or command line', {
    hint: 'Ask its owner to let you in again on the page of the machine. It needs a present agent for that.',
  })
}

function silent(ms: number): OrderError {
  return new OrderError('machine-silent', `The machine has not answered for ${Math.round(ms / 1000)} seconds`, {
    hint: 'It may be switched off, or have lost its network. Try again when it is online.',
  })
}
