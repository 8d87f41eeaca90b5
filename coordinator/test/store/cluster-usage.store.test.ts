import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { openStore } from '../../src/store/store.ts'
import { createMigratedDatabase } from './test-database.ts'

const CLUSTER = { id: 'clu_1', ownerId: 'acc_1', name: 'farm', coordinator: '', version: 1, createdAt: 1, updatedAt: 1 }
const HOUR = 3_600_000
const DAY = 24 * HOUR

async function start() {
  const folder = await mkdtemp(join(tmpdir(), 'muster-usage-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  const { location, remove } = await createMigratedDatabase(folder)
  onTestFinished(remove)
  const store = await openStore(location)
  onTestFinished(() => store.close())
  await store.write(async (tx) => {
    await tx.accounts.insert({ id: 'acc_1', login: 'alice', createdAt: 1 })
    await tx.clusters.insert(CLUSTER)
  })
  return store
}

test("a cluster's history is kept for a week, including the state at the start of that week", async () => {
  const store = await start()
  const add = (cloud: string, at: number, why: string) =>
    store.write((tx) => tx.clusterHistory.add(CLUSTER.id, cloud, at, { why }))
  const since = async (from: number) =>
    (await store.read.clusterHistory.since(CLUSTER.id, from)).map(({ cloud, at, point }) => [cloud, at, point.why])
  await add('quiet', 0, 'always')
  for (const day of [1, 2, 3]) await add('north', day * DAY, `day ${day}`)
  await add('north', 3 * DAY + 30_000, 'the same minute')
  expect(await since(2 * DAY + HOUR)).toEqual([
    ['quiet', 0, 'always'],
    ['north', 2 * DAY, 'day 2'],
    ['north', 3 * DAY, 'the same minute'],
  ])
  await add('north', 9 * DAY + HOUR, 'day 9')
  expect((await since(0)).map(([, , why]) => why)).toEqual(['always', 'day 2', 'the same minute', 'day 9'])
})

test('the costs of a cluster are kept for 400 days in each cloud', async () => {
  const store = await start()
  const days = Array.from({ length: 410 }, (_, index) => ({
    day: new Date(index * DAY).toISOString().slice(0, 10),
    services: [],
  }))
  const save = (cloud: string, some: typeof days) => store.write((tx) => tx.clusterCosts.save(CLUSTER.id, cloud, some))
  await save('north', days)
  await save('south', days.slice(0, 1))
  const kept = await store.read.clusterCosts.since(CLUSTER.id, '1970-01-01')
  expect(kept.filter(({ cloud }) => cloud === 'north')).toHaveLength(400)
  expect(kept.filter(({ cloud }) => cloud === 'south')).toHaveLength(1)
  expect(kept.at(-1)?.day).toBe(days.at(-1)?.day)
})
