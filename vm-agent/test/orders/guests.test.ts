import { withClient, withoutClient } from '@muster/protocol/orders/keyring.ts'
import type { Party } from '@muster/protocol/orders/party.ts'
import { signStatement } from '@muster/protocol/orders/statement.ts'
import type { Guest, MachineAccess, TakeOver } from '@muster/protocol/wire/machines/machine-access.ts'
import type { OrderRequest } from '@muster/protocol/wire/machines/order-messages.ts'
import { beforeEach, expect, test } from 'vitest'
import { ACCOUNT, clientOf, createHousehold, type Household, MACHINE, proposalOf } from './household.ts'

const GUEST = 'acc_02hzzzzzzzzzzzzzzzzzzzzzzz'
const INSPECT: OrderRequest = { type: 'inspect', parts: [] }

let house: Household
beforeEach(async () => {
  house = await createHousehold()
})

const guestOf = (...parties: readonly Party[]): Guest => ({
  accountId: GUEST,
  login: 'eve',
  clients: parties.map(({ keys }) => keys),
})

/** Sends the machine a guest list signed by `by`. */
function admit(by: Party, guests: readonly Guest[], change: Partial<MachineAccess> = {}): void {
  const list = { accountId: ACCOUNT, machineId: MACHINE, version: 1, guests, ...change }
  house.happen({ type: 'access', statement: signStatement('machine-access', list, by.signer) })
}

/** Whether the machine accepts the guest's orders. */
function obeysEve(change = {}): boolean {
  house.order(house.eve, INSPECT, { accountId: GUEST, ...change })
  return house.effects.length > 0
}

/** The response to an order from eve. */
function responseToEve(request: OrderRequest) {
  return house.responseTo(house.order(house.eve, request, { accountId: GUEST }))
}

test('a guest whose key the owner signed can apply contexts, and the machine records who did', () => {
  expect(obeysEve()).toBe(false)
  admit(house.alice, [guestOf(house.eve)])
  const planned = house.order(house.eve, { type: 'plan', ...proposalOf(1) }, { accountId: GUEST })
  const result = { changes: [], diagnostics: [] }
  const proposal = proposalOf(1)
  house.happen({ type: 'planned', orderId: planned, ticket: 't', proposal, snapshot: house.snapshot, result })
  const orderId = house.order(house.eve, { type: 'apply', ticket: 't' }, { accountId: GUEST })
  expect(house.effects).toEqual([{ type: 'apply', orderId, proposal, by: 'eve' }])
})

test('a guest cannot change what the machine applies automatically', () => {
  admit(house.alice, [guestOf(house.eve)])
  const refused = expect.objectContaining({ type: 'refused', code: 'owner-only' })
  expect(responseToEve({ type: 'follow', ticket: 't', isFollowing: true })).toEqual(refused)
  expect(responseToEve({ type: 'update', ...proposalOf(1) })).toEqual(refused)
  expect(house.effects).toEqual([])
})

test.each<readonly [string, () => void]>([
  ['that the guest has signed herself', () => admit(house.eve, [guestOf(house.eve)])],
  ['for another machine', () => admit(house.alice, [guestOf(house.eve)], { machineId: MACHINE.replace('1', '2') })],
  ['of another owner', () => admit(house.alice, [guestOf(house.eve)], { accountId: GUEST })],
  ['that names another key of her', () => admit(house.alice, [guestOf(house.bob)])],
  ['that is no statement', () => void house.happen({ type: 'access', statement: new Uint8Array(200) })],
])('a list %s admits nobody', (_, give) => {
  give()
  expect(obeysEve()).toBe(false)
})

test('a guest can act only as herself, and only on the machines that the order lists', () => {
  admit(house.alice, [guestOf(house.eve)])
  expect(obeysEve({ accountId: ACCOUNT })).toBe(false)
  expect(obeysEve({ machines: [MACHINE.replace('1', '2')] })).toBe(false)
  expect(obeysEve()).toBe(true)
})

test('a newer list revokes access, and replaying the older one does not restore it', () => {
  admit(house.alice, [guestOf(house.eve)])
  admit(house.bob, [], { version: 2 })
  expect(obeysEve()).toBe(false)
  admit(house.alice, [guestOf(house.eve)])
  expect(obeysEve()).toBe(false)
  expect(house.state.accessSeen).toBe(2)
})

test('a list is invalid once the client that signed it is removed, or dropped by pairing with a PIN', () => {
  admit(house.bob, [guestOf(house.eve)])
  expect(obeysEve()).toBe(true)
  const { keyring } = house.state.authority
  house.happen({ type: 'introduced', keyring: withoutClient(keyring, house.bob.keys.signing) })
  expect(obeysEve()).toBe(false)
  house.happen({ type: 'introduced', keyring: withClient(keyring, clientOf(house.bob, 'bob')) })
  expect(obeysEve()).toBe(true)
})

const NEW_KEYRING = (party: Party) => ({ accountId: GUEST, version: 4, clients: [clientOf(party, 'eve')] })

/** The owner has offered to transfer the machine to eve. The machine receives the transfer as it was signed. */
function transfer(
  by: Party,
  change: Partial<TakeOver> = {},
  list: Partial<MachineAccess> = {},
  keyrings: readonly Uint8Array[] = [],
): void {
  const guests = [guestOf(house.eve)]
  const transferList = { accountId: ACCOUNT, machineId: MACHINE, version: 1, guests, heir: GUEST, ...list }
  const takeOver = { machineId: MACHINE, transferVersion: 1, keyring: NEW_KEYRING(house.eve), ...change }
  house.happen({
    type: 'transferred',
    transferList: signStatement('machine-access', transferList, house.alice.signer),
    takeOver: signStatement('take-over', takeOver, by.signer),
    keyrings,
  })
}

test("a transferred machine accepts orders only from its new owner's clients", () => {
  house.plan(house.alice, 1)
  transfer(house.eve)
  expect(house.state).toMatchObject({ authority: { accountId: GUEST, heir: 'eve' }, tickets: [], accessSeen: 0 })
  expect(obeysEve()).toBe(true)
  for (const former of [house.alice, house.bob]) {
    house.order(former, INSPECT)
    expect(house.effects).toEqual([])
  }
})

test.each<readonly [string, () => void]>([
  ['that the heir has not accepted', () => transfer(house.bob)],
  ['for another machine', () => transfer(house.eve, { machineId: MACHINE.replace('1', '2') })],
  ['of an earlier offer', () => transfer(house.eve, {}, { version: 2 })],
  ['to a guest who is no heir', () => transfer(house.eve, {}, { heir: ACCOUNT })],
  [
    'with the clients of somebody else',
    () => transfer(house.eve, { keyring: { ...NEW_KEYRING(house.eve), accountId: ACCOUNT } }),
  ],
])('a transfer %s does not change the owner', (_, give) => {
  give()
  expect(house.state).toMatchObject({ authority: { accountId: ACCOUNT }, isOwnerDisputed: true })
})

test.each(['was removed', 'came'])(
  'a machine is transferred even if the offering client %s while it was off',
  (what) => {
    const { keyring } = house.state.authority
    const without = withoutClient(keyring, house.alice.keys.signing)
    if (what === 'came') house.happen({ type: 'introduced', keyring: without })
    const newer = what === 'came' ? withClient(without, clientOf(house.alice, 'alice')) : without
    transfer(house.eve, {}, {}, [signStatement('keyring', newer, house.bob.signer)])
    expect(house.state).toMatchObject({ authority: { accountId: GUEST }, isOwnerDisputed: false, keyringSeen: 4 })
  },
)
