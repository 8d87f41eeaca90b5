import { encodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { signKeyring } from '@muster/protocol/orders/keyring.ts'
import { generateParty, openParty, type Party } from '@muster/protocol/orders/party.ts'
import { signStatement } from '@muster/protocol/orders/statement.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { expect, test } from 'vitest'
import { createTestApp, listAt, pick, type TestPerson } from '../../test-app.ts'
import { createCloud, createCluster, REPORT, sendReport, workers } from '../../test-cloud.ts'
import { silentMeshes } from '../../test-meshes.ts'
import { deploy, endDeployment } from '../../test-signing.ts'

const CLOUDS = '/api/v2/clouds'
const newParty = async (seed: number) => openParty(await generateParty(createSeededRandom(seed)))

function reportedUser(account: string) {
  return { account, allowance: {}, machines: 0, cpus: 0, memoryMiB: 0, spent: [], isSigned: true }
}

function keptVolume(index: number, name: string, account: string) {
  const id = `muster-vol-${'ab'.charAt(index).repeat(18)}`
  return { id, name, account, sizeGiB: 1, state: 'kept', createdAt: '2026-01-01T00:00:00Z' }
}

/** Alice has a cloud and one client. */
async function start() {
  const testApp = await createTestApp({ createMeshes: silentMeshes })
  const [alice, bob] = [await testApp.signUp('alice'), await testApp.signUp('bob')]
  const [laptop, phone] = [await newParty(1), await newParty(2)]
  const clients = [{ ...laptop.keys, name: 'a laptop', addedAt: '2026-01-01T00:00:00Z' }]
  const keyring = signKeyring({ accountId: alice.id, version: 1, clients }, laptop.signer)
  await alice.call('PUT', '/api/v2/keyring', { body: { version: 1, statement: keyring } })
  const cloud = await createCloud(testApp, alice)
  const path = `${CLOUDS}/${cloud.id}`
  const sign = (version: number, users: readonly object[], by: Party = laptop, change: object = {}) => {
    const value = { accountId: alice.id, cloudId: cloud.id, version, users, ...change }
    return encodeBase64url(signStatement('cloud-access', value, by.signer))
  }
  const put = (version: number, statement: string) =>
    alice.call('PUT', `${path}/access`, { body: { version, statement } })
  /** The agent applies the list it received and reports that. */
  const follow = (version: number, ...accounts: string[]) => {
    const users = accounts.map(reportedUser)
    return sendReport(cloud, { report: { ...REPORT, access: version, users }, access: version })
  }
  return { testApp, alice, bob, phone, cloud, path, keyring, sign, put, follow }
}

const codeOf = ({ json }: { readonly json: Readonly<Record<string, unknown>> }) => json['code']
const namesFor = async (person: TestPerson) => listAt(await person.call('GET', CLOUDS), 'items').map(({ name }) => name)

test("the agent gets the list and the owner's clients, and access starts as soon as it applies them", async () => {
  const { alice, bob, cloud, path, keyring, sign, put, follow } = await start()
  expect((await alice.call('GET', `${path}/access?with=bob`)).json).toEqual({
    version: 0,
    found: { account: 'bob', id: bob.id, clients: [] },
  })
  const statement = sign(1, [{ account: 'bob', id: bob.id, allowance: { machines: 3 } }])
  expect((await put(1, statement)).status).toBe(204)
  expect((await alice.call('GET', `${path}/access`)).json).toEqual({ version: 1, statement })
  const known = { access: 0, keyrings: [{ account: alice.id, version: 0 }] }
  expect((await sendReport(cloud, known)).json).toMatchObject({ access: statement, keyrings: [keyring] })
  expect(await namesFor(bob)).toEqual([])
  expect((await follow(1, 'bob')).json['access']).toBeUndefined()
  expect(await namesFor(bob)).toEqual(['north'])
  // The list is not sent to an older agent, or to one whose settings forbid it.
  expect((await sendReport(cloud)).json['access']).toBeUndefined()
})

test('a polling agent is notified of a change at once', async () => {
  const { cloud, sign, put } = await start()
  await sendReport(cloud, { access: 0 })
  const waiting = sendReport(cloud, { access: 0, isEnabled: true, waitMs: 50_000 })
  const statement = sign(1, [])
  await put(1, statement)
  expect((await waiting).json['access']).toBe(statement)
})

test('a user removed from the list loses access at once, whatever the agent still reports', async () => {
  const { alice, bob, path, sign, put, follow } = await start()
  await put(1, sign(1, [{ account: 'bob', id: bob.id, allowance: {} }]))
  await follow(1, 'bob')
  expect((await put(2, sign(2, []))).status).toBe(204)
  expect(await namesFor(bob)).toEqual([])
  await follow(1, 'bob')
  expect([await namesFor(bob), (await bob.call('GET', path)).status]).toEqual([[], 404])
  expect(pick(await alice.call('GET', path), 'report.users.0.account')).toBe('bob')
})

test("only the next version of the list is accepted, signed by one of the owner's clients", async () => {
  const { bob, phone, sign, put, follow } = await start()
  for (const other of [{ cloudId: `cld_${'1'.repeat(26)}` }, { accountId: bob.id }])
    expect(codeOf(await put(1, sign(1, [], undefined, other)))).toBe('wrong-statement')
  expect(codeOf(await put(1, sign(1, [], phone)))).toBe('wrong-statement')
  expect(codeOf(await put(1, sign(2, [])))).toBe('wrong-statement')
  expect(codeOf(await put(2, sign(2, [])))).toBe('keyring-changed')
  const first = sign(1, [])
  expect([(await put(1, first)).status, (await put(1, first)).status]).toEqual([204, 204])
  // The store was restored from a backup: the agent has a later list and would reject version 2.
  await follow(6)
  expect([codeOf(await put(2, sign(2, []))), (await put(7, sign(7, []))).status]).toEqual(['keyring-changed', 204])
})

test('a user can give up a cloud once no cluster has machines there, until its owner shares it again', async () => {
  const { alice, bob, cloud, path, sign, put, follow } = await start()
  const user = { account: 'bob', id: bob.id, allowance: {} }
  await put(1, sign(1, [user]))
  await follow(1, 'bob')
  const giveBack = () => bob.call('DELETE', `${path}/share`)
  const named = { ...cloud, inDefinition: { ...cloud.inDefinition, cloud: 'alice/north' } }
  const cluster = await createCluster(bob, [named])
  await deploy(bob, cluster, { machines: [workers(1)] })
  expect((await bob.call('GET', path)).json['clusters']).toEqual(['farm'])
  expect((await giveBack()).json).toMatchObject({ code: 'cloud-in-use', detail: expect.stringContaining('farm') })
  await endDeployment(bob, cluster)
  await sendReport(cloud, {
    report: { ...REPORT, access: 1 },
    clusters: [{ cluster, revision: 2, isEnding: true, machines: [] }],
  })
  await follow(1, 'bob')
  expect([(await giveBack()).status, (await giveBack()).status]).toEqual([204, 404])

  const declined = async () => (await alice.call('GET', `${path}/access`)).json['declined']
  await put(2, sign(2, [user, { account: 'carol', allowance: {} }]))
  await follow(2, 'bob', 'carol')
  expect([await namesFor(bob), await declined()]).toEqual([[], [{ accountId: bob.id, login: 'bob' }]])
  await put(3, sign(3, []))
  await put(4, sign(4, [user]))
  expect([await namesFor(bob), await declined()]).toEqual([['north'], undefined])
  expect((await alice.call('DELETE', `${path}/share`)).status).toBe(400)
})

test("a guest sees only his own volumes, and the cloud's owner sees all", async () => {
  const { testApp, alice, bob, cloud, path, sign, put } = await start()
  const carol = await testApp.signUp('carol')
  const guests = Object.entries({ bob, carol }).map(([account, { id }]) => ({ account, id, allowance: {} }))
  await put(1, sign(1, guests))
  const users = ['bob', 'carol'].map(reportedUser)
  const volumes = [keptVolume(0, 'lab.home', alice.id), keptVolume(1, 'thesis.data', bob.id)]
  await sendReport(cloud, { report: { ...REPORT, access: 1, users, volumes }, access: 1 })

  const reportFor = async ({ call }: TestPerson) => (await call('GET', path)).json['report']
  expect(await reportFor(alice)).toMatchObject({ volumes })
  expect(await reportFor(bob)).toMatchObject({ volumes: [{ name: 'thesis.data' }] })
  expect(await reportFor(carol)).toMatchObject({ users: [{ account: 'carol' }] })
  expect(await reportFor(carol)).not.toHaveProperty('volumes')
})

test('the agent gets the devices of a guest who has only a volume left, to verify its deletion', async () => {
  const { testApp, bob, phone, cloud, sign, put, follow } = await start()
  const carol = await testApp.signUp('carol')
  const uploadKeyring = async ({ id, call }: TestPerson) => {
    const clients = [{ ...phone.keys, name: 'a phone', addedAt: '2026-01-01T00:00:00Z' }]
    const statement = signKeyring({ accountId: id, version: 1, clients }, phone.signer)
    expect((await call('PUT', '/api/v2/keyring', { body: { version: 1, statement } })).status).toBeLessThan(300)
    return statement
  }
  const [ofGuest] = [await uploadKeyring(bob), await uploadKeyring(carol)]
  await put(1, sign(1, [{ account: 'bob', id: bob.id, allowance: {} }]))
  await follow(1, 'bob')
  const keyringsWith = async (owners: readonly TestPerson[]) => {
    const volumes = owners.map(({ id }, index) => keptVolume(index, 'lab.home', id))
    const report = { ...REPORT, access: 1, users: [reportedUser('bob')], volumes }
    const keyrings = [bob, carol].map(({ id }) => ({ account: id, version: 0 }))
    // The coordinator goes by the report that it has stored.
    await sendReport(cloud, { report, access: 1 })
    return (await sendReport(cloud, { report, access: 1, keyrings })).json['keyrings'] ?? []
  }
  expect(await keyringsWith([])).toEqual([])
  // Carol is no guest, whatever the agent reports.
  expect(await keyringsWith([bob, carol])).toEqual([ofGuest])
})

test('unknown names are reported and counted', async () => {
  const { alice, path } = await start()
  expect(codeOf(await alice.call('GET', `${path}/access?with=alice`))).toBe('invalid-request')
  const responses = []
  for (let tries = 0; tries < 11; tries += 1)
    responses.push(codeOf(await alice.call('GET', `${path}/access?with=nobody`)))
  expect([...new Set(responses)]).toEqual(['unknown-person', 'slow-down'])
})
