import { join } from 'node:path'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { Keyring, PartyKeys } from '@muster/protocol/wire/accounts/keyring.ts'
import { MachineId } from '@muster/protocol/wire/machines/machines.ts'
import { MachineReply } from '@muster/protocol/wire/orders/order-messages.ts'
import { type Static, Type } from 'typebox'
import { readStateRecord, removeStateFile, writeStateFile } from '../machine/state-file.ts'
import { type OrdersState, type OwnedMachine, ordersOf, ordersWithoutClients } from './orders-state.ts'
import { respond } from './orders-step.ts'
import { refusal } from './refusals.ts'

/** Name of the state file (0600) with the trusted clients, followed context and unacknowledged changes. */
export const ORDERS_FILE = 'orders.json'
/** Name of the state file (0600) with the key that decrypts orders: `AGE-SECRET-KEY-…`. */
export const SEALING_KEY_FILE = 'sealing.key'

const Followed = Type.Object({ contextId: Type.String(), version: Type.Integer({ minimum: 1 }) })
const Unheard = Type.Object({ number: Type.Integer({ minimum: 1 }), isLast: Type.Boolean(), reply: MachineReply })
const Change = Type.Object({
  orderId: Type.String(),
  nonce: Type.String(),
  client: PartyKeys,
  lastSequence: Type.Integer({ minimum: 0 }),
  isOver: Type.Boolean(),
  unacked: Type.Array(Unheard),
})
const Stored = Type.Object({
  version: Type.Literal(1),
  machineId: MachineId,
  keyring: Keyring,
  following: Type.Union([Followed, Type.Null()]),
  versions: Type.Array(Followed),
  changes: Type.Array(Change),
})
const FORMAT = storedFormat('vm-agent/orders', Stored, {
  recovery:
    'Restore it from a backup, or move it out of the folder. The machine then accepts no remote commands until you add a device with "muster-agent pair --add".',
})

/** Encodes the part of the state that survives a restart. Tickets are omitted; clients request new ones. */
export function encodeOrders(state: OrdersState): string {
  const { authority, following, versions, pending } = state
  const changes = pending.flatMap(({ isChange, ...order }) => (isChange ? [order] : []))
  const { machineId, keyring } = authority
  const stored = { version: 1, machineId, keyring, following: following ?? null, versions, changes }
  return `${JSON.stringify(stored)}\n`
}

/**
 * Loads the state after a restart. An unfinished change gets an `interrupted` response. A record for another owner or
 * machine ID is ignored.
 * @throws {AgentError} state-damaged, state-unusable
 */
export async function ordersFor(stateDir: string, { machineId, owner }: OwnedMachine): Promise<OrdersState> {
  const stored = await readStateRecord(join(stateDir, ORDERS_FILE), FORMAT)
  const state = stored === undefined ? undefined : stateOf(stored)
  const { accountId } = owner
  const isOurs = state?.authority.machineId === machineId && state.authority.accountId === accountId
  return isOurs ? state : ordersWithoutClients({ machineId, accountId })
}

/** @throws {AgentError} state-unusable */
export async function saveOrders(stateDir: string, text: string): Promise<void> {
  await writeStateFile(join(stateDir, ORDERS_FILE), text)
}

/** @throws {AgentError} state-unusable */
export async function dropOrders(stateDir: string): Promise<void> {
  await removeStateFile(join(stateDir, ORDERS_FILE))
}

function stateOf({ machineId, keyring, following, ...rest }: Static<typeof Stored>): OrdersState {
  const { versions, changes } = rest
  const pending = changes.map((change) => ({ ...change, isChange: true }))
  const authority = { machineId, accountId: keyring.accountId, keyring }
  const state: OrdersState = { ...ordersOf(authority), pending, following: following ?? undefined, versions }
  return pending.reduce((before, { orderId }) => respond(before, orderId, { reply: refusal('interrupted') }), state)
}
