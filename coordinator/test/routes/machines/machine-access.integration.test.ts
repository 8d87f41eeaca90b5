import { encodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { signKeyring } from '@muster/protocol/orders/keyring.ts'
import { generateParty, openParty, type Party } from '@muster/protocol/orders/party.ts'
import { signStatement } from '@muster/protocol/orders/statement.ts'
import { DAY_MS } from '@muster/protocol/time/units.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { expect, test } from 'vitest'
import { passRounds } from '../../pass-rounds.ts'
import { bearer, createTestApp, listAt, type TestAppOptions, type TestPerson, textAt } from '../../test-app.ts'
import { exchange, pairMachine, sendOrder, statusBody, untilWaiting } from '../../test-pairing.ts'

const MACHINES = '/api/v2/machines'
const newParty = async (seed: number) => openParty(await generateParty(createSeededRandom(seed)))

/** Alice has a machine with keys; she and Bob have one client each. */
async function start(options: TestAppOptions = {}) {
  const testApp = await createTestApp(options)
  const [alice, bob] = [await testApp.signUp('alice'), await testApp.signUp('bob')]
  const [laptop, phone] = [await newParty(1), await newParty(2)]
  for (const [person, { keys, signer }] of [[alice, laptop] as const, [bob, phone] as const]) {
    const clients = [{ ...keys, name: 'a client', addedAt: '2026-01-01T00:00:00Z' }]
    const statement = signKeyring({ accountId: person.id, version: 1, clients }, signer)
    await person.call('PUT', '/api/v2/keyring', { body: { version: 1, statement } })
  }
  const machine = await pairMachine(testApp, alice)
  const path = `${MACHINES}/${machine.id}`
  const about = { accountId: alice.id, machineId: machine.id }
  const sign = (purpose: 'machine-keys' | 'machine-access', value: object, by = laptop) =>
    encodeBase64url(signStatement(purpose, { ...about, ...value }, by.signer))
  await alice.call('PUT', `${path}/keys`, { body: { statement: sign('machine-keys', laptop.keys) } })
  const share = async (right: string, name = 'bob') =>
    (await alice.call('PUT', `${path}/shares`, { body: { with: name, right } })).status
  const guests = [{ accountId: bob.id, login: 'bob', clients: [phone.keys] }]
  const admit = (version: number, change: object = {}, by?: Party) =>
    alice.call('PUT', `${path}/access`, {
      body: { version, statement: sign('machine-access', { version, guests, ...change }, by) },
    })
  return { testApp, alice, bob, laptop, phone, machine, path, share, admit, sign, guests }
}

const codeOf = ({ json }: { readonly json: Readonly<Record<string, unknown>> }) => json['code']

test('the owner sees who may use a machine with which keys, and the machine gets what she has signed', async () => {
  const { testApp, alice, bob, phone, machine, path, share, admit } = await start()
  expect((await alice.call('GET', `${path}/access`)).json).toEqual({ version: 0, users: [] })
  expect(await share('use')).toBe(204)
  const seen = await alice.call('GET', `${path}/access`)
  expect(listAt(seen, 'users')).toMatchObject([{ login: 'bob', through: ['bob'], clients: [phone.keys] }])
  expect((await bob.call('GET', path)).json).toMatchObject({ right: 'use', admitted: [] })
  const isRequested = async () => listAt(await alice.call('GET', MACHINES), 'items').map(({ waiting }) => waiting)
  expect(await isRequested()).toEqual([['bob']])
  const waiting = exchange(machine, { keyring: 1, access: 0, waitMs: 50_000 })
  await untilWaiting(testApp)
  expect((await admit(1)).status).toBe(204)
  const statement = textAt(await alice.call('GET', `${path}/access`), 'statement')
  expect((await waiting).json).toEqual({ orders: [], keyrings: [], access: statement })
  expect((await exchange(machine, { keyring: 1, access: 1 })).json).toEqual({ orders: [], keyrings: [] })
  expect((await exchange(machine, { keyring: 1 })).json, 'an older agent').toEqual({ orders: [], keyrings: [] })
  expect((await bob.call('GET', path)).json).toMatchObject({ admitted: [phone.keys.signing] })
  expect(await isRequested()).toEqual([undefined])
  await share('read')
  expect((await bob.call('GET', path)).text).not.toMatch(/admitted|"keys"/)
})

test("only lists that one of the owner's clients has signed for this machine and version are accepted", async () => {
  const { alice, bob, phone, path, admit } = await start()
  for (const refused of [
    await admit(1, {}, phone),
    await admit(1, { machineId: `mch_${'0'.repeat(26)}` }),
    await admit(1, { accountId: bob.id }),
    await admit(1, { version: 7 }),
    await alice.call('PUT', `${path}/access`, { body: { version: 1, statement: 'bm9uZQ' } }),
  ]) {
    expect(codeOf(refused)).toBe('wrong-statement')
  }
  expect(codeOf(await admit(2))).toBe('keyring-changed')
  expect([(await admit(1)).status, (await admit(1)).status]).toEqual([204, 204])
  expect(codeOf(await admit(1, { guests: [] }))).toBe('keyring-changed')
})

test("after a restore from a backup, the next guest list has a higher version than the machine's", async () => {
  const { testApp, alice, machine, path, share, admit } = await start()
  await share('use')
  await admit(1)
  const version = async () => (await alice.call('GET', `${path}/access`)).json['version']
  await exchange(machine, { access: 4, owner: `acc_${'0'.repeat(26)}` })
  expect(await version(), 'the list of another owner').toBe(1)
  await exchange(machine, { access: 4, owner: alice.id })
  expect(await version()).toBe(4)
  expect(codeOf(await admit(2))).toBe('keyring-changed')
  expect((await admit(5)).status).toBe(204)
  expect((await exchange(machine, { access: 4, owner: alice.id })).json['access']).toEqual(expect.any(String))
  await testApp.clock.advance(1)
})

test("other users' orders reach a machine as long as they may use it", async () => {
  const { testApp, alice, bob, machine, path, share } = await start()
  const order = (person: TestPerson, input = {}) => sendOrder(person, [machine], input)
  expect((await order(bob)).status).toBe(404)
  await share('read')
  expect((await order(bob)).status).toBe(404)
  await share('use')
  expect(codeOf(await order(bob, { delivery: 'later' }))).toBe('invalid-request')
  const orderId = textAt(await order(bob), 'orderId')
  const read = () => bob.call('GET', `/api/v2/orders/${orderId}?machine=${machine.id}`)
  expect(listAt(await exchange(machine), 'orders')).toMatchObject([{ orderId }])
  expect((await read()).json).toMatchObject({ state: 'taken' })
  const late = textAt(await order(bob), 'orderId')
  await alice.call('DELETE', `${path}/shares?with=bob`)
  expect(listAt(await exchange(machine, { received: [orderId] }), 'orders')).toEqual([])
  expect((await read()).status).toBe(404)
  await share('use')
  expect(listAt(await exchange(machine, { received: [orderId] }), 'orders')).toMatchObject([{ orderId: late }])
  await testApp.clock.advance(1)
})

test('guests cannot use up all order slots', async () => {
  const { alice, bob, machine, share } = await start()
  await share('use')
  for (let count = 0; count < 10; count += 1) expect((await sendOrder(bob, [machine])).status).toBe(201)
  expect(codeOf(await sendOrder(bob, [machine]))).toBe('too-many-orders')
  expect((await sendOrder(alice, [machine])).status).toBe(201)
})

test('a machine cannot be edited', async () => {
  expect(await (await start()).share('edit')).toBe(400)
})

test('members of an identity provider’s group are admitted individually, after requesting access', async () => {
  const { testApp, alice, bob, path, share, admit } = await start()
  const { clock } = testApp
  const carol = await testApp.signUp('carol')
  const prove = (...people: TestPerson[]) =>
    testApp.store.write(async (tx) => {
      for (const { id } of people) await tx.providerGroups.replace(id, 'cern', ['atlas'], clock.now())
    })
  await prove(alice, bob, carol)
  expect(await share('use', 'cern:atlas')).toBe(204)
  // Sessions would expire in the meantime.
  const scopes = ['machines:read', 'machines:write'] as const
  const asAlice = bearer(testApp.app, await alice.token(...scopes))
  const asBob = bearer(testApp.app, await bob.token(...scopes))
  const users = async () => listAt(await asAlice('GET', `${path}/access`), 'users')
  expect(await users()).toEqual([])
  expect((await bob.call('PUT', `${path}/access-request`)).status).toBe(204)
  expect(await users()).toMatchObject([{ login: 'bob', through: ['cern:atlas'], clients: [{ name: 'a client' }] }])
  expect((await alice.call('GET', path)).json['waiting']).toEqual(['bob'])
  await admit(1)
  expect((await alice.call('GET', path)).json['waiting']).toBeUndefined()

  // A guest no longer needs a request, but still needs the group membership.
  await clock.advance(6 * DAY_MS)
  await prove(bob)
  await clock.advance(2 * DAY_MS)
  expect(await users()).toMatchObject([{ login: 'bob' }])
  expect((await asBob('GET', path)).json).toMatchObject({ right: 'use', through: 'cern:atlas' })
  await clock.advance(6 * DAY_MS)
  expect([await users(), (await asBob('PUT', `${path}/access-request`)).status]).toEqual([[], 404])
})

test('a user whose request is declined sees that and can request again, within a limit', async () => {
  const { testApp, alice, bob, path, share, admit } = await start()
  const { clock } = testApp
  await testApp.store.write(async (tx) => {
    for (const { id } of [alice, bob]) await tx.providerGroups.replace(id, 'cern', ['atlas'], clock.now())
  })
  await share('use', 'cern:atlas')
  const send = () => bob.call('PUT', `${path}/access-request`)
  const decline = () => alice.call('DELETE', `${path}/access-requests/${bob.id}`)
  const seen = async () => [
    (await alice.call('GET', path)).json['waiting'],
    (await bob.call('GET', path)).json['accessRequest'],
  ]
  expect((await decline()).status, 'nobody has asked').toBe(404)
  expect([(await send()).status, await seen()]).toEqual([204, [['bob'], 'waiting']])
  expect([(await decline()).status, (await decline()).status]).toEqual([204, 204])
  expect(await seen()).toEqual([undefined, 'declined'])
  expect(listAt(await alice.call('GET', `${path}/access`), 'users')).toMatchObject([{ login: 'bob', isDeclined: true }])
  expect([(await send()).status, (await send()).status, await seen()]).toEqual([204, 204, [['bob'], 'waiting']])
  await decline()
  const refused = await send()
  expect([refused.status, refused.headers['retry-after']]).toEqual([429, '86400'])
  expect(refused.json['detail']).toContain('several times today')

  // He changes his mind.
  await admit(1)
  expect(await seen()).toEqual([undefined, undefined])
})

test('a declined user stays declined until the machine is shared with her again', async () => {
  const { testApp, alice, bob, path, share } = await start()
  await share('use')
  const waiting = async () => (await alice.call('GET', path)).json['waiting']
  expect(await waiting()).toEqual(['bob'])
  expect((await alice.call('DELETE', `${path}/access-requests/${bob.id}`)).status).toBe(204)
  await testApp.store.write((tx) => tx.machineAccess.deleteRequestsBefore(testApp.clock.now() + 100 * DAY_MS))
  expect(await waiting()).toBeUndefined()
  await share('use')
  expect(await waiting()).toEqual(['bob'])
})

test('a machine changes owner at once, is notified on its next poll, and the former owner keeps nothing', async () => {
  const { alice, bob, laptop, phone, machine, path, share, admit, sign } = await start()
  const keyring = {
    accountId: bob.id,
    version: 1,
    clients: [{ ...phone.keys, name: 'x', addedAt: '2026-01-01T00:00:00Z' }],
  }
  const take = (by = phone, proposal = 1) => {
    const accepted = { machineId: machine.id, transferVersion: proposal, keyring }
    const statement = encodeBase64url(signStatement('take-over', accepted, by.signer))
    const keys = sign('machine-keys', { ...laptop.keys, accountId: bob.id }, by)
    return bob.call('POST', `${path}/owner`, { body: { statement, keys } })
  }
  const status = statusBody({ canChangeOwner: true })
  await share('use')
  await admit(1)
  expect(codeOf(await take())).toBe('right-missing')
  await share('own')
  expect(codeOf(await take()), 'not signed').toBe('wrong-statement')
  await admit(2, { heir: bob.id })
  expect((await bob.call('GET', path)).json).toMatchObject({ right: 'own', transferVersion: 2 })
  expect([codeOf(await take(laptop, 2)), codeOf(await take(phone, 1))]).toEqual(['wrong-statement', 'wrong-statement'])
  expect(codeOf(await take(phone, 2))).toBe('agent-outdated')
  await exchange(machine, { status })
  for (let count = 0; count < 20; count += 1) await sendOrder(alice, [machine], { delivery: 'later' })
  expect([(await take(phone, 2)).status, (await take(phone, 2)).status]).toEqual([204, 204])

  expect((await alice.call('GET', path)).status).toBe(404)
  expect((await sendOrder(alice, [machine])).status).toBe(404)
  expect((await bob.call('GET', path)).json['owner']).toBeUndefined()
  const orderId = textAt(await sendOrder(bob, [machine]), 'orderId')
  const reported = await exchange(machine, { access: 2, keyring: 0, owner: alice.id })
  expect(reported.json).toMatchObject({
    orders: [],
    keyrings: [expect.any(String)],
    transfer: { accessList: expect.any(String) },
  })
  expect((await exchange(machine, { access: 0, keyring: 1, owner: bob.id })).json).toMatchObject({
    orders: [{ orderId }],
  })
  expect((await exchange(machine, { access: 0, keyring: 1, owner: alice.id })).json['transfer']).toBeUndefined()
})

test('a machine is notified of its third owner even if it reports the second one during that transfer', async () => {
  const { testApp, bob, phone, machine, path, share, admit } = await start()
  const [carol, desktop] = [await testApp.signUp('carol'), await newParty(3)]
  const keyringOf = ({ id }: TestPerson, { keys }: Party) => {
    return { accountId: id, version: 1, clients: [{ ...keys, name: 'x', addedAt: '2026-01-01T00:00:00Z' }] }
  }
  const hers = { version: 1, statement: signKeyring(keyringOf(carol, desktop), desktop.signer) }
  await carol.call('PUT', '/api/v2/keyring', { body: hers })
  const signBy = (by: Party, purpose: 'machine-keys' | 'machine-access' | 'take-over', value: object) =>
    encodeBase64url(signStatement(purpose, { machineId: machine.id, ...value }, by.signer))
  const take = (person: TestPerson, by: Party) => {
    const statement = signBy(by, 'take-over', { transferVersion: 1, keyring: keyringOf(person, by) })
    const keys = signBy(by, 'machine-keys', { ...phone.keys, accountId: person.id })
    return person.call('POST', `${path}/owner`, { body: { statement, keys } })
  }
  const status = statusBody({ canChangeOwner: true })
  await exchange(machine, { status })
  await share('own')
  await admit(1, { heir: bob.id })
  expect((await take(bob, phone)).status).toBe(204)
  await bob.call('PUT', `${path}/shares`, { body: { with: 'carol', right: 'own' } })
  const guests = [{ accountId: carol.id, login: 'carol', clients: [desktop.keys] }]
  const proposal = signBy(phone, 'machine-access', { accountId: bob.id, version: 1, guests, heir: carol.id })
  await bob.call('PUT', `${path}/access`, { body: { version: 1, statement: proposal } })

  // Another write blocks all of these, so they see the machine's earlier state.
  const writing = Promise.withResolvers<void>()
  const other = testApp.store.write(() => writing.promise)
  const first = exchange(machine, { status, access: 1, keyring: 1, owner: bob.id })
  await passRounds()
  const taken = take(carol, desktop)
  await passRounds()
  const second = exchange(machine, { status, access: 1, keyring: 1, owner: bob.id })
  await passRounds()
  writing.resolve()
  await Promise.all([other, first, second])
  expect((await taken).status).toBe(204)
  expect((await exchange(machine, { status, access: 1, keyring: 1, owner: bob.id })).json).toHaveProperty('transfer')
})

test("a transfer offer is invalid once its signing client is removed: the machine would accept nobody's orders", async () => {
  const { alice, bob, laptop, phone, machine, path, share, admit, sign } = await start()
  await exchange(machine, { status: statusBody({ canChangeOwner: true }) })
  await share('own')
  await admit(1, { heir: bob.id })
  const clients = [{ ...(await newParty(3)).keys, name: 'desk', addedAt: '2026-01-01T00:00:00Z' }]
  const next = signKeyring({ accountId: alice.id, version: 2, clients }, laptop.signer)
  expect((await alice.call('PUT', '/api/v2/keyring', { body: { version: 2, statement: next } })).status).toBe(204)
  const keyring = {
    accountId: bob.id,
    version: 1,
    clients: [{ ...phone.keys, name: 'x', addedAt: '2026-01-01T00:00:00Z' }],
  }
  const accepted = { machineId: machine.id, transferVersion: 1, keyring }
  const statement = encodeBase64url(signStatement('take-over', accepted, phone.signer))
  const keys = sign('machine-keys', { ...laptop.keys, accountId: bob.id }, phone)
  expect(codeOf(await bob.call('POST', `${path}/owner`, { body: { statement, keys } }))).toBe('wrong-statement')
})

test("guests count toward the owner's storage quota, but the owner can always revoke access", async () => {
  const { testApp, alice, laptop, share, admit } = await start({ limits: { storedBytesPerAccount: 4000 } })
  await share('use')
  expect((await admit(1)).status).toBe(204)
  expect(await testApp.store.read.storedBytes.kept(alice.id)).toBeGreaterThan(1500)
  const many = Array.from({ length: 40 }, (_, index) => ({
    accountId: `acc_${String(index).padStart(26, '0')}`,
    login: 'somebody',
    clients: [laptop.keys],
  }))
  expect(codeOf(await admit(2, { guests: many }))).toBe('quota-exceeded')
  expect((await admit(2, { guests: [] })).status).toBe(204)
})
