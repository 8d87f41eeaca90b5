import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { openStore } from '../../src/store/store.ts'
import { createMigratedDatabase } from './test-database.ts'

const CLUSTER = { id: 'clu_1', ownerId: 'acc_1', name: 'farm', coordinator: '', version: 1, createdAt: 1, updatedAt: 1 }

test("a cluster's log keeps its newest entries within a byte limit, and can be filtered", async () => {
  const folder = await mkdtemp(join(tmpdir(), 'muster-log-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  const { location, remove } = await createMigratedDatabase(folder)
  onTestFinished(remove)
  const store = await openStore(location)
  onTestFinished(() => store.close())
  await store.write(async (tx) => {
    await tx.accounts.insert({ id: 'acc_1', login: 'alice', createdAt: 1 })
    await tx.clusters.insert(CLUSTER)
  })
  const entry = { at: '2026-11-22T12:00:00Z', cloud: 'north', text: 'x', isProblem: false }
  const add = (count: number, details: string) =>
    store.write((tx) =>
      tx.clusterLog.append(
        CLUSTER.id,
        Array.from({ length: count }, () => ({ ...entry, details })),
      ),
    )
  await add(100, '')
  for (let round = 0; round < 4; round += 1) await add(100, 'y'.repeat(8000))
  const kept = await store.read.clusterLog.after(CLUSTER.id, 0, 1000)
  expect(kept.at(-1)).toEqual({ number: 500, ...entry, details: 'y'.repeat(8000) })
  expect(JSON.stringify(kept).length).toBeLessThan(2_000_000)
  expect(kept.length).toBeGreaterThan(200)
  expect(kept.map(({ number }) => number)).toEqual(kept.map((_, index) => 501 - kept.length + index))

  const more = [{ machine: 'w-1', isProblem: true }, { machine: 'w-1' }, { machine: 'w-10', text: '"isProblem":true' }]
  await store.write((tx) =>
    tx.clusterLog.append(
      CLUSTER.id,
      more.map((one) => ({ ...entry, ...one })),
    ),
  )
  const newest = async (filter: object) =>
    (await store.read.clusterLog.after(CLUSTER.id, 0, 1000, { last: 2, ...filter })).map(({ number }) => number)
  expect(await newest({ before: 502 })).toEqual([500, 501])
  expect(await newest({ machine: 'w-1' })).toEqual([501, 502])
  expect(await newest({ problemsOnly: true })).toEqual([501])
})
