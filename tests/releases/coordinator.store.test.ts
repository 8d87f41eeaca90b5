import { copyFile, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { openBundle } from '@muster/clusters/deploy/context-bundle.ts'
import { readCluster } from '@muster/clusters/deploy/read-cluster.ts'
import { reviseDeployment } from '@muster/clusters/deploy/revise-deployment.ts'
import { openText } from '@muster/contexts/context/seal.ts'
import { readKeyFile } from '@muster/coordinator/clusters/mesh/key-file.ts'
import { restore } from '@muster/coordinator/operator/backup.ts'
import { openStore, SQLITE_FILE, type StoreLocation } from '@muster/coordinator/store/store.ts'
import { createEmptyDatabase, runSql, STORE_KIND } from '@muster/coordinator/test/store/test-database.ts'
import { bearer, createCall, createTestApp, listAt, textAt } from '@muster/coordinator/test/test-app.ts'
import { sendReport } from '@muster/coordinator/test/test-cloud.ts'
import { createSilentMeshes } from '@muster/coordinator/test/test-meshes.ts'
import { exchange } from '@muster/coordinator/test/test-pairing.ts'
import { createApiClient } from '@muster/protocol/api/client.ts'
import { isRecord } from '@muster/protocol/encoding/json.ts'
import { openClient } from '@muster/protocol/orders/client.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { Event } from '@muster/protocol/wire/coordinator/events.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { Value } from 'typebox/value'
import { describe, expect, onTestFinished, test } from 'vitest'
import { createMemoryStore } from '../orders/memory-store.ts'
import { PROJECT_ROOT } from '../program.ts'
import {
  hashMigrations,
  SAMPLE_PASSWORD,
  type SampleResponse,
  type SampleUsers,
  SEALED_TEXT,
} from './coordinator-sample.ts'
import { RELEASES } from './releases.ts'

/** What a release has shown, and 0.5.0 has removed together with its feature. */
const REMOVED_FIELDS = ['isManual', 'vacuum', 'fizzleSeconds']
/** What is computed for each request, and not stored. */
const COMPUTED_FIELDS = ['isOnline', 'lastUsedAt']
/** The same, in one list only. */
const COMPUTED_IN: Readonly<Record<string, string>> = { clusters: 'status', sessions: 'expiresAt' }

const sampleOf = (version: string) => join(import.meta.dirname, 'samples', version, 'coordinator')

/** Puts a release's data into a new store. On SQLite, it is restored from the release's backup. */
async function loadSample(version: string) {
  const sample = join(sampleOf(version), STORE_KIND)
  const folder = await mkdtemp(join(tmpdir(), 'muster-release-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  const { location, remove } = await createEmptyDatabase(join(folder, 'data'))
  onTestFinished(remove)
  const backup = join(folder, 'backup')
  if (location.kind === 'sqlite') {
    await writeFile(backup, gunzipSync(await readFile(join(sample, 'backup.gz'))))
    for (const end of ['.json', '.mesh-key']) await copyFile(join(sample, `backup${end}`), backup + end)
    await restore(backup, location.folder)
  } else await runSql(location, gunzipSync(await readFile(join(sample, 'dump.sql.gz'))).toString())
  const seed = await readKeyFile(join(location.kind === 'sqlite' ? location.folder : sample, 'mesh.key'))
  return { sample, folder, location, backup, seed }
}

async function migrateAt(location: StoreLocation): Promise<readonly string[]> {
  const store = await openStore(location)
  return await store.migrate().finally(() => store.close())
}

/** Serves a release's data with today's coordinator, at the time at which it was recorded. */
async function serveSample(version: string) {
  const { sample, folder, location, seed } = await loadSample(version)
  await migrateAt(location)
  const users: SampleUsers = JSON.parse(await readFile(join(sample, 'users.json'), 'utf8'))
  const clock = createVirtualClock(users.recordedAt)
  const server = await createTestApp({
    ...{ folder, location, clock },
    createMeshes: (deps) => createSilentMeshes(deps, Uint8Array.from(seed ?? [])).meshes,
    notifications: { seed, smtp: undefined, allowedWebhookHosts: [] },
  })
  const browser = (cookie: string) => createCall(server.app, { cookie, 'sec-fetch-site': 'same-origin' })
  return { sample, server, users, ada: browser(users.cookie), bob: browser(users.guestCookie) }
}

/** Opens the keys that the release's CLI has stored, as today's CLI does. */
async function openOwner({ server, users }: Awaited<ReturnType<typeof serveSample>>) {
  const api = createApiClient({
    baseUrl: 'http://127.0.0.1',
    random: systemRandom,
    async fetch(url, { method, headers, body }) {
      const own = { ...headers, cookie: users.cookie, 'sec-fetch-site': 'same-origin' }
      const reply = await server.app.inject({ method: method as 'GET', url, headers: own, ...(body && { body }) })
      return new Response(reply.body || null, { status: reply.statusCode })
    },
  })
  const store = createMemoryStore()
  await store.save(users.client)
  const { accountId } = users.client.keyring
  const now = () => isoTime(server.clock.now())
  return await openClient({ api, accountId, name: 'laptop', store, random: systemRandom, now })
}

/** Leaves out what today's response need not repeat. */
function storedPart(value: unknown, path: string): unknown {
  if (Array.isArray(value)) return value.map((item) => storedPart(item, path))
  if (!isRecord(value)) return value
  const ignored = [...REMOVED_FIELDS, ...COMPUTED_FIELDS, COMPUTED_IN[path.split('/')[1] ?? '']]
  const kept = Object.entries(value).filter(([key]) => !ignored.includes(key))
  return Object.fromEntries(kept.map(([key, item]) => [key, storedPart(item, path)]))
}

// `createCall` checks every response against today's OpenAPI document.
describe.each(RELEASES)('the coordinator of $version', ({ version }) => {
  test('responds today as it did then', async () => {
    const served = await serveSample(version)
    const lines = (await readFile(join(served.sample, 'responses.jsonl'), 'utf8')).trim().split('\n')
    expect(lines.length).toBeGreaterThan(40)
    for (const { login, path, body } of lines.map((line): SampleResponse => JSON.parse(line))) {
      const { status, json } = await served[login]('GET', `/api/v2${path}`)
      expect({ login, path, status, json }).toMatchObject({ login, path, status: 200, json: storedPart(body, path) })
    }
  })

  test('has data for every status, overview and log', async () => {
    const { ada, server, users } = await serveSample(version)
    const clusters = listAt(await ada('GET', '/api/v2/clusters'), 'items')
    const details = ['status', 'overview', 'history', 'costs', 'clouds']
    const administration = ['status', 'clouds', 'accounts', 'machines', 'groups', 'market']
    const paths = [
      ...clusters.flatMap(({ id }) => details.map((end) => `clusters/${id}/${end}`)),
      ...administration.map((end) => `administration/${end}`),
      ...['cluster-overviews', 'cluster-machines', 'market', 'administration/audit-log'],
    ]
    for (const path of paths) expect([path, (await ada('GET', `/api/v2/${path}`)).status]).toEqual([path, 200])
    const events = await server.store.read.events.after(users.client.keyring.accountId, 0, 1000)
    expect(events.length).toBeGreaterThan(20)
    expect(events.filter((event) => !Value.Check(Event, event))).toEqual([])
    expect((await server.call('GET', '/readyz')).status).toBe(200)
  })

  test('accepts its passwords and tokens, and delivers the waiting order and deployment', async () => {
    const { server, users } = await serveSample(version)
    const body = { login: 'bob', password: SAMPLE_PASSWORD }
    expect((await server.call('POST', '/api/v2/sessions', { body })).status).toBe(201)
    expect(listAt(await bearer(server.app, users.token)('GET', '/api/v2/machines'), 'items')).toHaveLength(1)
    expect(listAt(await exchange({ call: bearer(server.app, users.machineToken) }), 'orders')).toHaveLength(1)
    expect(listAt(await sendReport({ call: bearer(server.app, users.cloudToken) }), 'deployments')).toHaveLength(1)
  })

  test('has a sealed context that opens', { tags: ['slow'] }, async () => {
    const { ada } = await serveSample(version)
    const id = textAt(await ada('GET', '/api/v2/contexts?name=license'), 'items.0.id')
    const sealed = textAt(await ada('GET', `/api/v2/contexts/${id}/versions/1`), 'body')
    expect(await openText(sealed, new Secret(SAMPLE_PASSWORD))).toBe(SEALED_TEXT)
  })

  test('has clusters that verify, and whose next revision can be signed', async () => {
    const served = await serveSample(version)
    const client = await openOwner(served)
    const revisions: Record<string, number> = {}
    for (const cluster of (await client.api.clusters.list({})).items) {
      const { active, deployment } = await readCluster(client, cluster, {})
      expect(active?.definition.description).toBe("Zürich's sample")
      if (deployment === undefined) continue
      expect(JSON.stringify((await openBundle(client.party.identity, deployment.bundle)).contexts)).toContain(
        'Bienvenue',
      )
      const now = served.server.clock.now()
      const paused = await reviseDeployment(client, cluster, () => ({ isPaused: true }), { now })
      expect(paused).toMatchObject({ isPaused: true, revision: deployment.signed.revision + 1 })
      // Without this list, a machine of 0.4.0 refuses the definition that carries its upgrade.
      expect((await readCluster(client, cluster, {})).active?.signed.admissions).toEqual([])
      revisions[cluster.name] = paused.revision
    }
    expect(revisions).toMatchObject({ lab: 3 })
  })

  test('is migrated once, also as a data folder that was never backed up', async () => {
    const { folder, location, backup } = await loadSample(version)
    const plain = { kind: 'sqlite', folder: join(folder, 'plain') } as const
    await mkdir(plain.folder)
    if (location.kind === 'sqlite') await copyFile(backup, join(plain.folder, SQLITE_FILE))
    const target = location.kind === 'sqlite' ? plain : location
    expect((await migrateAt(target)).includes('0001-schema-from-0.4.0')).toBe(version === '0.4.0')
    expect(await migrateAt(target)).toEqual([])
  })
})

test('the status of a cluster whose machines were joined by hand says what replaces that', async () => {
  const { ada } = await serveSample('0.4.0')
  const desks = await ada('GET', '/api/v2/clusters?name=desks')
  expect(listAt(desks, 'items.0.definition.clouds')).toEqual([{ name: 'office' }])
  const status = await ada('GET', `/api/v2/clusters/${textAt(desks, 'items.0.id')}/status`)
  expect(textAt(status, 'reason')).toContain('joined by hand')
  expect(textAt(status, 'nextSteps.1.command')).toBe('muster pair ssh://HOST --cluster desks')
})

test('the CLI of 0.4.0 is refused with the upgrade step, but neither its agents nor the CLI of 0.5.0 are', async () => {
  const { ada } = await serveSample('0.4.0')
  const callAs = (program: string) => ada('GET', '/api/v2/session', { headers: { 'user-agent': program } })
  const refusal = { code: 'client-outdated', hint: expect.stringContaining('Install the latest Muster') }
  expect((await callAs('muster/0.4.0')).json).toMatchObject(refusal)
  for (const program of ['muster/0.5.0', 'muster-agent/0.4.0', 'cloud-agent 0.4.0'])
    expect((await callAs(program)).status).toBe(200)
})

// 0.5.0 has edited the migration of 0.4.0, which `completeFirstSchema` makes up for.
test.each(RELEASES.slice(1))('the migrations of $version are unchanged', async ({ version }) => {
  const released = JSON.parse(await readFile(join(sampleOf(version), 'migrations.json'), 'utf8'))
  expect(await hashMigrations(PROJECT_ROOT)).toMatchObject(released)
})

test('a migration that fails halfway changes nothing, and the next start finishes it', async () => {
  const { location } = await loadSample('0.4.0')
  // The second of the two columns cannot be added to a view.
  await runSql(location, 'alter table orders rename to kept_orders')
  await runSql(location, 'create view orders as select * from kept_orders')
  await expect(migrateAt(location)).rejects.toMatchObject({
    code: 'unusable',
    message: expect.stringMatching(/intact/),
  })
  await expect(runSql(location, 'select agent_runs from machines')).rejects.toThrow('agent_runs')
  await runSql(location, 'drop view orders')
  await runSql(location, 'alter table kept_orders rename to orders')
  expect(await migrateAt(location)).toContain('0001-schema-from-0.4.0')
  await runSql(location, 'select agent_runs, rollout from machines, orders')
})
