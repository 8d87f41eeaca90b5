import { encodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { type ClientOptions, type OwnerClient, openClient } from '@muster/protocol/orders/client.ts'
import { signKeyring, withoutClient } from '@muster/protocol/orders/keyring.ts'
import { decodeLink } from '@muster/protocol/orders/link.ts'
import { signStatement } from '@muster/protocol/orders/statement.ts'
import type { StoredKeyring } from '@muster/protocol/wire/accounts/keyring.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type CoordinatorHere, startCoordinatorHere } from '../cli/harness/in-process-coordinator.ts'
import { type Person, signUp } from '../running/account.ts'
import { failureCode } from '../running/claim.ts'
import { createMemoryStore } from './memory-store.ts'

let coordinator: CoordinatorHere
beforeAll(async () => {
  coordinator = await startCoordinatorHere()
})
afterAll(() => coordinator.stop())

async function openFor(
  { api }: Person,
  name: string,
  store = createMemoryStore(),
  more: Partial<ClientOptions> = {},
): Promise<OwnerClient> {
  const { account } = await api.accounts.session()
  return openClient({ api, accountId: account.id, name, store, random: systemRandom, now: () => isoTime(0), ...more })
}

function namesIn(client: OwnerClient): readonly string[] {
  return client.keyring().clients.map(({ name }) => name)
}

describe('the clients of an account', () => {
  test('the first client is trusted immediately, and still is after reopening', async () => {
    const alice = await signUp(coordinator.url, 'alice')
    const store = createMemoryStore()
    expect(await (await openFor(alice, 'laptop', store)).synchronize()).toBe(true)
    const again = await openFor(alice, 'laptop', store)
    expect(await again.synchronize()).toBe(true)
    expect(namesIn(again)).toEqual(['laptop'])
  })

  test('of two devices that publish the first keyring at once, one is trusted, and neither fails', async () => {
    const person = await signUp(coordinator.url, 'two-devices')
    const devices = await Promise.all(['laptop', 'desk'].map((name) => openFor(person, name)))
    expect((await Promise.all(devices.map((client) => client.synchronize()))).toSorted()).toEqual([false, true])
  })

  test('a client that may not be the first starts no keyring', async () => {
    const person = await signUp(coordinator.url, 'script')
    expect(await (await openFor(person, 'script', undefined, { mayBeFirst: false })).synchronize()).toBe(false)
    expect(await (await openFor(person, 'laptop')).synchronize()).toBe(true)
  })

  test('a tab keeps the keys that another tab has stored while it was generating its own', async () => {
    const [person, store] = [await signUp(coordinator.url, 'two-tabs'), createMemoryStore()]
    const first = await openFor(person, 'laptop', store)
    await first.synchronize()
    const outdated = [undefined]
    const second = await openFor(person, 'laptop', {
      ...store,
      load: async () => (outdated.length > 0 ? outdated.pop() : store.load()),
    })
    expect([second.party.keys, second.isLinked()]).toEqual([first.party.keys, true])
    expect((await openFor(person, 'laptop', store)).party.keys).toEqual(first.party.keys)
  })

  test('a second client is trusted after a trusted one opens its link', async () => {
    const person = await signUp(coordinator.url, 'bob')
    const laptop = await openFor(person, 'laptop')
    await laptop.synchronize()
    const desktop = await openFor(person, 'desk')
    expect(await desktop.synchronize()).toBe(false)
    await laptop.admit(decodeLink(desktop.link()))
    expect(await desktop.synchronize()).toBe(true)
    expect(await laptop.synchronize()).toBe(true)
    for (const client of [laptop, desktop]) expect(namesIn(client)).toEqual(['laptop', 'desk'])
  })

  test('a client that fetches its welcome late undoes no change that was made meanwhile', async () => {
    const person = await signUp(coordinator.url, 'late')
    const open = (name: string) => openFor(person, name)
    const [laptop, stolen, phone, desktop] = await Promise.all([
      open('laptop'),
      open('stolen'),
      open('phone'),
      open('desk'),
    ])
    for (const client of [stolen, phone, desktop]) await laptop.admit(decodeLink(client.link()))
    await laptop.amend((keyring) => withoutClient(keyring, stolen.party.keys.signing))
    for (const client of [phone, desktop, laptop]) {
      expect(await client.synchronize()).toBe(true)
      expect(namesIn(client)).toEqual(['laptop', 'phone', 'desk'])
    }
    expect(await stolen.synchronize()).toBe(false)
  })

  test.each(['before', 'after'])(
    'a coordinator that hides a removal %s a client has seen it gets no signature',
    async (when) => {
      const person = await signUp(coordinator.url, `hidden-${when}`)
      let forged: StoredKeyring | undefined
      const keyring: typeof person.api.orders.keyring = async (query) =>
        forged ?? (await person.api.orders.keyring(query))
      const api = { ...person.api, orders: { ...person.api.orders, keyring } }
      const [laptop, stolen] = [await openFor(person, 'laptop'), await openFor(person, 'stolen')]
      const desktop = await openFor(person, 'desk', undefined, { api })
      for (const client of [stolen, desktop]) await laptop.admit(decodeLink(client.link()))
      const withThief = laptop.keyring()
      const welcomed = await person.api.orders.keyring({ after: 0, for: desktop.party.keys.signing })
      await laptop.amend((current) => withoutClient(current, stolen.party.keys.signing))
      if (when === 'after') await desktop.synchronize()
      await laptop.synchronize()
      await laptop.amend((current) => ({ ...current }))
      const { version } = laptop.keyring()
      const statements = when === 'after' ? [signKeyring({ ...withThief, version }, stolen.party.signer)] : []
      forged = { ...welcomed, version, statements }
      expect(await desktop.synchronize()).toBe(false)
      expect(namesIn(desktop)).not.toContain('stolen')
    },
  )

  test('an untrusted client cannot approve another', async () => {
    const person = await signUp(coordinator.url, 'carol')
    const [laptop, desktop, phone] = await Promise.all(['laptop', 'desk', 'phone'].map((name) => openFor(person, name)))
    await laptop?.synchronize()
    expect(await failureCode(desktop?.admit(decodeLink(phone?.link() ?? '')) ?? Promise.resolve())).toBe(
      'unknown-client',
    )
    expect(await phone?.synchronize()).toBe(false)
  })

  test('a response to a different link is rejected, because the coordinator could have forged it', async () => {
    const person = await signUp(coordinator.url, 'dave')
    const laptop = await openFor(person, 'laptop')
    await laptop.synchronize()
    const desktop = await openFor(person, 'desk')
    const link = decodeLink(desktop.link())
    await laptop.admit({ ...link, secret: 'A'.repeat(22) })
    expect(await desktop.synchronize()).toBe(false)
    expect(namesIn(desktop)).toEqual(['desk'])
  })

  test("a machine's keys count only if a linked client has signed them for that machine", async () => {
    const person = await signUp(coordinator.url, 'dora')
    const [laptop, stranger] = [await openFor(person, 'laptop'), await openFor(person, 'stranger')]
    await laptop.synchronize()
    const id = `mch_${'1'.repeat(26)}`
    const keysBy = ({ party }: OwnerClient, change = {}) => {
      const keys = { accountId: laptop.accountId, machineId: id, ...stranger.party.keys, ...change }
      return () => laptop.keysOf({ id, keys: encodeBase64url(signStatement('machine-keys', keys, party.signer)) })
    }
    expect(keysBy(laptop)).not.toThrow()
    expect(keysBy(stranger)).toThrow('no longer linked')
    expect(keysBy(laptop, { machineId: id.replace(/1$/, '2') })).toThrow('no longer linked')
    expect(keysBy(laptop, { accountId: `acc_${'2'.repeat(26)}` })).toThrow('no longer linked')
  })

  test('a removed client has new keys when it is opened again, because a thief may have the old ones', async () => {
    const [person, store] = [await signUp(coordinator.url, 'drew'), createMemoryStore()]
    const [laptop, desktop] = [await openFor(person, 'laptop'), await openFor(person, 'desk', store)]
    await laptop.admit(decodeLink(desktop.link()))
    await desktop.synchronize()
    await laptop.amend((keyring) => withoutClient(keyring, desktop.party.keys.signing))
    await desktop.synchronize()
    expect((await openFor(person, 'desk', store)).party.keys.signing).not.toBe(desktop.party.keys.signing)
  })

  test('a removed client detects its removal, cannot approve others and can be approved again', async () => {
    const person = await signUp(coordinator.url, 'erin')
    const laptop = await openFor(person, 'laptop')
    await laptop.synchronize()
    const desktop = await openFor(person, 'desk')
    await laptop.admit(decodeLink(desktop.link()))
    await desktop.synchronize()
    await laptop.synchronize()
    await laptop.amend((keyring) => withoutClient(keyring, desktop.party.keys.signing))
    expect(await desktop.synchronize()).toBe(false)
    expect(namesIn(laptop)).toEqual(['laptop'])
    expect(await failureCode(desktop.admit(decodeLink((await openFor(person, 'phone')).link())))).toBe('unknown-client')
    await laptop.admit(decodeLink(desktop.link()))
    expect(await desktop.synchronize()).toBe(true)
  })
})
