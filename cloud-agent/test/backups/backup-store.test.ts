import { createHash, randomUUID } from 'node:crypto'
import { mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Backup } from '@muster/protocol/wire/clusters/backups.ts'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { openBackupStore } from '../../src/backups/backup-store.ts'

let folder: string
beforeEach(() => {
  folder = join(mkdtempSync(join(tmpdir(), 'muster-copies-')), 'head.0')
})
afterEach(() => rmSync(join(folder, '..'), { recursive: true, force: true }))

const copyOf = (text: string, generation = 1, takenAt = '2026-01-01T00:00:00Z'): Backup => ({
  slot: { service: 'head', cloud: 'a', slot: 0, generation },
  takenAt,
  bytes: text.length,
  digest: createHash('sha256').update(text).digest('hex'),
})
const store = (text: string, ...rest: readonly [number?, string?]) =>
  openBackupStore(folder).add(copyOf(text, ...rest), 0, Buffer.from(text))
const textsOf = async () => {
  const backups = openBackupStore(folder)
  const all = await backups.backups()
  return await Promise.all(all.map(async ({ digest }) => String(await backups.read(digest, 0))))
}

test("keeps the last two backups, even if the machine's clock was set back", async () => {
  await store('first', 1, '2027-01-01T00:00:00Z')
  await store('second')
  await store('third')
  expect(await textsOf()).toEqual(['third', 'second'])
  await store('next machine', 2)
  await store('late word of the former one', 1)
  expect(await textsOf()).toEqual(['next machine', 'late word of the former one'])
  expect(statSync(folder).mode & 0o777).toBe(0o700)
  for (const name of readdirSync(folder)) expect(statSync(join(folder, name)).mode & 0o777).toBe(0o600)
})

test('a chunked backup counts only when complete, and resumes or starts over after a restart', async () => {
  const copy = copyOf('abcdef')
  const add = (offset: number, text: string) => openBackupStore(folder).add(copy, offset, Buffer.from(text))
  expect(await add(0, 'abc')).toBe(3)
  expect(await textsOf()).toEqual([])
  expect(await add(4, 'ef')).toBe(0)
  expect(await add(3, 'XXX')).toBe(0)
  expect(await textsOf()).toEqual([])
  expect(await add(0, 'abc')).toBe(3)
  expect(await add(3, 'def')).toBe(6)
  expect(await add(0, 'abc')).toBe(6)
  expect(await textsOf()).toEqual(['abcdef'])
  expect(await add(3, 'defg')).toBe(6)
})

test('a corrupted backup is detected, reported and removed, and the older one is kept', async () => {
  await store('older')
  await store('newer')
  writeFileSync(join(folder, `${copyOf('newer').digest}.copy`), 'nEwer')
  expect(await openBackupStore(folder).removeDamaged()).toEqual([copyOf('newer')])
  expect(await textsOf()).toEqual(['older'])
  expect(await openBackupStore(folder).removeDamaged()).toEqual([])
})

const THIRD = copyOf('third')
const THIRD_HEAD = JSON.stringify({ order: 3, copy: THIRD })
const STORED = { [`${THIRD.digest}.copy`]: 'third', [`${THIRD.digest}.json`]: THIRD_HEAD }

/** Files written and removed by an agent that has two backups and crashes while receiving a third. */
const DEATHS: Readonly<Record<string, { readonly files: Record<string, string>; readonly removed?: string }>> = {
  'in the middle of a piece': { files: { arriving: 'th' } },
  'after the last piece': { files: { arriving: 'third' } },
  'before the head': { files: { [`${THIRD.digest}.copy`]: 'third' } },
  'in the middle of the head': { files: { [`${THIRD.digest}.copy`]: 'third', [`.${randomUUID()}.new`]: '{"or' } },
  'after the head': { files: STORED },
  'while it removes the oldest copy': { files: STORED, removed: `${copyOf('first').digest}.json` },
}

test.each(Object.entries(DEATHS))(
  'an agent that crashes %s has a complete backup, accepts the next one, and leaves no stray files',
  async (_, { files, removed }) => {
    await store('first')
    await store('second')
    for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text, { mode: 0o600 })
    if (removed !== undefined) rmSync(join(folder, removed))
    const newest = files === STORED ? 'third' : 'second'
    expect(await openBackupStore(folder).removeDamaged()).toEqual([])
    expect((await textsOf())[0]).toBe(newest)
    // A machine seals its folders again for each attempt.
    await store('fourth')
    expect(await textsOf()).toEqual(['fourth', newest])
    expect(readdirSync(folder)).toHaveLength(4)
  },
)
