import { join } from 'node:path'
import { Keyring, PartyKeys, SigningKey } from '@muster/protocol/wire/keyring.ts'
import { MachineAccess } from '@muster/protocol/wire/machine-access.ts'
import { MachineId } from '@muster/protocol/wire/machines.ts'
import { MachineReply } from '@muster/protocol/wire/order-messages.ts'
import { type Static, Type } from 'typebox'
import { readStateRecord, removeStateFile, writeStateFile } from '../machine/state-file.ts'
import { type OrdersState, type OwnedMachine, ordersOf, ordersWithoutClients } from './orders-state.ts'
import { say } from './orders-step.ts'
import { refusal } from './refusals.ts'

/**
 * Name of the record in the state directory, mode 0600: clients, guests, the followed context, and changes whose end is not
 * confirmed.
 */
export const ORDERS_FILE = 'orders.json'
/** Name of the key there to which orders are sealed: `AGE-SECRET-KEY-…`, mode 0600. */
export const SEALING_KEY_FILE = 'sealing.key'

const Followed = Type.Object({ contextId: Type.String(), version: Type.Integer({ minimum: 1 }) })
const Unheard = Type.Object({ number: Type.Integer({ minimum: 1 }), isLast: Type.Boolean(), reply: MachineReply })
const Change = Type.Object({
  orderId: Type.String(),
  nonce: Type.String(),
  client: PartyKeys,
  said: Type.Integer({ minimum: 0 }),
  isOver: Type.Boolean(),
  unheard: Type.Array(Unheard),
})
const Stored = Type.Object({
  version: Type.Literal(1),
  machineId: MachineId,
  heir: Type.Optional(Type.String({ minLength: 1, maxLength: 100 })),
  keyring: Keyring,
  access: Type.Optional(Type.Object({ by: SigningKey, list: MachineAccess })),
  following: Type.Union([Followed, Type.Null()]),
  versions: Type.Array(Followed),
  changes: Type.Array(Change),
})

/** The part of the state that outlives a restart, as text. Without tickets: their holders look again. */
export function encodeOrders(state: OrdersState): string {
  const { authority, access, following, versions, held } = state
  const changes = held.flatMap(({ isChange, ...order }) => (isChange ? [order] : []))
  const { machineId, heir, keyring } = authority
  const stored = { version: 1, machineId, heir, keyring, access, following: following ?? null, versions, changes }
  return `${JSON.stringify(stored)}\n`
}

/**
 * Restores the state after a restart. A change that was interrupted is answered as such. The record of another owner or
 * machine id is ignored.
 *
 * @throws {AgentError} state-damaged, state-unusable
 */
export async function ordersFor(stateDir: string, { machineId, owner }: OwnedMachine): Promise<OrdersState> {
  const stored = await readOrders(stateDir)
  const state = stored === undefined ? undefined : stateOf(stored)
  const { accountId } = owner
  const isOurs = state?.authority.machineId === machineId && state.authority.accountId === accountId
  return isOurs ? state : ordersWithoutClients({ machineId, accountId })
}

/**
 * The owner who has taken a machine over, when another record still names the one before: this record is written first, and the
 * agent may have been killed between the two. Nobody else gets a machine under the same id.
 *
 * @throws {AgentError} state-damaged, state-unusable
 */
export async function newOwnerOf(stateDir: string, { machineId, owner }: OwnedMachine) {
  const stored = await readOrders(stateDir)
  const { accountId } = stored?.keyring ?? owner
  const isNew = stored?.machineId === machineId && accountId !== owner.accountId
  return isNew && stored.heir !== undefined ? { accountId, login: stored.heir } : undefined
}

async function readOrders(stateDir: string): Promise<Static<typeof Stored> | undefined> {
  const path = join(stateDir, ORDERS_FILE)
  const hint = `Remove ${path}: the machine then takes no orders until you type a PIN of it (muster-agent pair --add).`
  return await readStateRecord(path, Stored, hint)
}

/** @throws {AgentError} state-unusable */
export async function saveOrders(stateDir: string, text: string): Promise<void> {
  await writeStateFile(join(stateDir, ORDERS_FILE), text)
}

/** @throws {AgentError} state-unusable */
export async function dropOrders(stateDir: string): Promise<void> {
  await removeStateFile(join(stateDir, ORDERS_FILE))
}

function stateOf({ machineId, heir, keyring, access, following, ...rest }: Static<typeof Stored>): OrdersState {
  const { versions, changes } = rest
  const held = changes.map((change) => ({ ...change, isChange: true }))
  const owner = { accountId: keyring.accountId, ...(heir === undefined ? {} : { heir }) }
  const authority = { machineId, ...owner, keyring }
  const guests = { access, accessSeen: access?.list.version ?? 0 }
  const state: OrdersState = { ...ordersOf(authority), ...guests, held, following: following ?? undefined, versions }
  return held.reduce((before, { orderId }) => say(before, orderId, { reply: refusal('interrupted') }), state)
}
