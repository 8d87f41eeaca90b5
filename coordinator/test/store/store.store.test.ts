import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Kysely, sql } from 'kysely'
import { Migrator } from 'kysely/migration'
import { describe, expect, onTestFinished, test } from 'vitest'
import { createPostgresDialect } from '../../src/store/database/postgres-dialect.ts'
import { createSqliteDialect, openSqlite } from '../../src/store/database/sqlite-dialect.ts'
import { MIGRATIONS } from '../../src/store/migrate.ts'
import type { Tables } from '../../src/store/schema/tables.ts'
import { openStore, SQLITE_FILE, type Store } from '../../src/store/store.ts'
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

/** A store as an older version left it, and a way to migrate it. */
async function openFormer(migration: string) {
  const { location, remove } = await createEmptyDatabase(await folder())
  onTestFinished(remove)
  const db = new Kysely<Tables>({
    dialect:
      location.kind === 'postgres'
        ? createPostgresDialect(location.url)
        : createSqliteDialect(openSqlite(join(location.folder, SQLITE_FILE))),
  })
  onTestFinished(() => db.destroy())
  const migrator = new Migrator({ db, provider: { getMigrations: async () => ({ ...MIGRATIONS }) } })
  await migrator.migrateTo(migration)
  return { db, migrate: async () => expect((await migrator.migrateToLatest()).error).toBeUndefined(), location }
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
const NAMES = [
  '0001-initial',
  '0002-clusters',
  '0003-familiar-places',
  '0004-event-positions',
  '0005-stored-bytes',
  '0006-orders',
  '0007-pin-requests',
  '0008-identities',
  '0009-clouds',
  '0010-cluster-ends',
  '0011-drained-machines',
  '0012-amended-deployments',
  '0013-agent-questions',
  '0014-cloud-users',
  '0015-cluster-costs',
  '0016-paused-clusters',
  '0017-cluster-history',
  '0018-left-clouds',
  '0019-browsers-by-code',
  '0020-provider-groups',
  '0021-shares',
  '0022-groups',
  '0023-proven-names',
  '0024-cloud-shares',
  '0025-operators',
  '0026-provider-identities',
  '0027-market',
  '0028-origins',
  '0029-deprecations',
  '0030-market-opinions',
  '0031-market-usage',
  '0032-machine-access',
  '0033-cloud-access',
  '0034-access-requests',
  '0035-cluster-origins',
  '0036-deployed-contexts',
  '0037-declined-requests',
  '0038-seen-guests',
  '0039-declined-clouds',
  '0040-destination-clouds',
  '0041-approved-versions',
  '0042-standard-names',
  '0043-signed-clusters',
  '0044-cluster-administrators',
  '0045-name-bindings',
  '0046-suspended-accounts',
  '0047-notification-channels',
  '0048-market-cards',
]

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

  test('drops the context digests that machines had reported, and keeps the rest of their status', async () => {
    const { db, migrate } = await openFormer('0005-stored-bytes')
    await sql`insert into accounts (id, login, password_hash, created_at) values ('acc_a', 'a', 'x', 1)`.execute(db)
    const context = { name: 'web', version: 2 }
    const statuses = [{ state: 'paired' }, { state: 'configured', context: { ...context, digest: 'd'.repeat(64) } }]
    for (const [index, status] of statuses.entries()) {
      await sql`
        insert into machines
          (id, owner_id, name, public_key, token_hash, revision, paired_at, last_seen_at, status)
        values (${`mch_${index}`}, 'acc_a', 'm', 'k', ${`t${index}`}, 1, 1, 1, ${JSON.stringify(status)})`.execute(db)
    }
    await migrate()
    const rows = await db.selectFrom('machines').select('status').orderBy('id').execute()
    expect(rows.map(({ status }) => JSON.parse(status))).toEqual([
      { state: 'paired' },
      { state: 'configured', context },
    ])
  })

  test('keeps the accounts of an older version, each with its password and resources', async () => {
    const { db, migrate, location } = await openFormer('0007-pin-requests')
    for (const login of ['a', 'b']) {
      await sql`insert into accounts (id, login, password_hash, created_at)
        values (${`acc_${login}`}, ${login}, ${`hash of ${login}`}, 1)`.execute(db)
      await sql`insert into contexts (id, owner_id, name, description, latest_version, revision, created_at, updated_at)
        values (${`ctx_${login}`}, ${`acc_${login}`}, 'web', '', 1, 1, 1, 1)`.execute(db)
    }
    await migrate()
    const store = await openStore(location)
    onTestFinished(() => store.close())
    expect(await store.read.accounts.byLogin('b')).toEqual(account('b'))
    expect(await store.read.identities.passwordHash('acc_a')).toBe('hash of a')
    expect(await store.read.identities.passwordHash('acc_b')).toBe('hash of b')
    expect(await store.read.contexts.count('acc_a')).toBe(1)
    expect(await store.integrity()).toEqual([])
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
