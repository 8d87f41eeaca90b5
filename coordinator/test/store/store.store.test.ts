import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { openStore, type Store } from '../../src/store/store.ts'
import { createEmptyDatabase, createMigratedDatabase, runSql, STORE_KIND } from './test-database.ts'

async function folder(): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), 'muster-store-'))
  onTestFinished(() => rm(path, { recursive: true, force: true }))
  return path
}

/** One or more stores on the same data, as several processes have them. */
async function open(create = createMigratedDatabase, count = 1): Promise<readonly [Store, ...Store[]]> {
  const { location, remove } = await create(await folder())
  onTestFinished(remove)
  const openOne = async () => {
    const store = await openStore(location)
    onTestFinished(() => store.close())
    return store
  }
  return [await openOne(), ...(await Promise.all(Array.from({ length: count - 1 }, openOne)))]
}

const account = (login: string) => ({ id: `acc_${login}`, login, createdAt: 1 })
const event = (login: string) => ({
  accountId: `acc_${login}`,
  at: 1,
  type: 'account-created' as const,
  subject: `acc_${login}`,
  actor: `acc_${login}`,
})
/** Stores on one database in this process. Two embedded ones would deadlock. */
const PROGRAMS = STORE_KIND === 'postgres' ? 3 : 1
const NAMES = ['0001-schema']

describe('the store', () => {
  test('is migrated once', async () => {
    const [store] = await open(createEmptyDatabase)
    expect((await store.migrations()).pending).toEqual(NAMES)
    expect(await store.migrate()).toEqual(NAMES)
    expect(await store.migrate()).toEqual([])
    expect(await store.migrations()).toEqual({ applied: NAMES, pending: [] })
    expect(await store.integrity()).toEqual([])
    await store.ping()
  })

  test('is migrated once by processes that start concurrently', async () => {
    const stores = await open(createEmptyDatabase, PROGRAMS)
    const applied = await Promise.all(stores.map((store) => store.migrate()))
    expect(applied.flat()).toEqual(NAMES)
    expect((await stores[0].migrations()).pending).toEqual([])
  })

  test('of a newer version is rejected and left alone', async () => {
    const { location, remove } = await createMigratedDatabase(await folder())
    onTestFinished(remove)
    await runSql(location, `insert into kysely_migration (name, timestamp) values ('9999-later', '2030')`)
    const store = await openStore(location)
    onTestFinished(() => store.close())
    await expect(store.migrate()).rejects.toMatchObject({ code: 'too-new', details: { unknown: ['9999-later'] } })
    await expect(store.migrations()).rejects.toMatchObject({ code: 'too-new' })
  })

  test('commits a transaction atomically, and sends no notification on rollback', async () => {
    const [store] = await open()
    const reported: string[] = []
    store.onCommit((topic) => reported.push(topic))
    const failing = store.write(async (tx) => {
      await tx.accounts.insert(account('alice'))
      await tx.events.append(event('alice'))
      tx.notify('pairing:x')
      throw new Error('no')
    })
    await expect(failing).rejects.toThrow('no')
    expect(await store.read.accounts.byLogin('alice')).toBeUndefined()
    expect(reported).toEqual([])
    await store.write(async (tx) => {
      await tx.accounts.insert(account('alice'))
      await tx.events.append(event('alice'))
    })
    expect(reported).toEqual(['acc_alice'])
    expect(await store.read.events.after('acc_alice', 0, 10)).toMatchObject([{ sequence: 1 }])
  })

  test('numbers the events of concurrent transactions without gaps, even across processes', async () => {
    const stores = await open(createMigratedDatabase, PROGRAMS)
    const writes = stores.flatMap((store) =>
      Array.from({ length: 20 }, () => store.write((tx) => tx.events.append(event('alice')))),
    )
    expect((await Promise.all(writes)).sort((left, right) => left - right)).toEqual(writes.map((_, index) => index + 1))
  })

  test('serializes transactions: what one has read stays valid until it ends, despite concurrent writers', async () => {
    const stores = await open(createMigratedDatabase, PROGRAMS)
    const takeSlot = (store: Store, number: number) =>
      store.write(async (tx) => {
        const taken = await tx.accounts.count()
        return taken < 5 && (await tx.accounts.insert(account(`a${number}`)))
      })
    const tries = stores.flatMap((store, one) => Array.from({ length: 5 }, (_, two) => takeSlot(store, one * 5 + two)))
    expect((await Promise.all(tries)).filter((isTaken) => isTaken)).toHaveLength(5)
    expect(await stores[0].read.accounts.count()).toBe(5)
  })

  test('keeps the groups that each provider has confirmed, until another sign-in or expiry', async () => {
    const [store] = await open()
    const many = Array.from({ length: 5000 }, (_, index) => `group-${index}`)
    await store.write(async (tx) => {
      await tx.accounts.insert(account('alice'))
      await tx.accounts.insert(account('bob'))
      await tx.providerGroups.replace('acc_alice', 'cern', ['atlas', 'cms', 'atlas'], 100)
      await tx.providerGroups.replace('acc_alice', 'iam', ['atlas/users'], 200)
      await tx.providerGroups.replace('acc_bob', 'cern', many, 200)
    })
    const groupsOf = async (accountId: string, since: number) =>
      (await store.read.providerGroups.of(accountId, since)).map(({ provider, name }) => `${provider}:${name}`)
    expect(await groupsOf('acc_alice', 100)).toEqual(['cern:atlas', 'cern:cms', 'iam:atlas/users'])
    expect(await groupsOf('acc_alice', 101)).toEqual(['iam:atlas/users'])
    expect(await groupsOf('acc_bob', 200)).toHaveLength(5000)
    await store.write((tx) => tx.providerGroups.replace('acc_alice', 'cern', ['cms'], 300))
    expect(await groupsOf('acc_alice', 0)).toEqual(['cern:cms', 'iam:atlas/users'])
    await store.write((tx) => tx.providerGroups.replace('acc_alice', 'cern', [], 400))
    expect(await store.write((tx) => tx.providerGroups.deleteBefore(201))).toBe(5001)
    expect(await groupsOf('acc_alice', 0)).toEqual([])
    await store.write(async (tx) => {
      await tx.providerGroups.replace('acc_alice', 'cern', ['atlas'], 500)
      await tx.accounts.remove('acc_alice')
    })
    expect(await groupsOf('acc_alice', 0)).toEqual([])
  })
})
