import '../../src/provisioning/launch-policy.ts'
import {
  mkdtempDisposableSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openJournal } from '@muster/cloud-agent/journal/journal.ts'
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest'
import { checkEntries } from '../../src/journal/entries.ts'
import { EMPTY_STATE } from '../../src/lifecycle/agent-state.ts'
import { newRecord } from '../../src/lifecycle/instance-record.ts'
import type { AgentState } from '../../src/lifecycle/state-types.ts'
import { createBootTimes } from '../../src/reconciler/boot-times.ts'

let folder: string
let path: string
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'muster-journal-'))
  path = join(folder, 'state/journal.db')
})
afterEach(() => rmSync(folder, { recursive: true, force: true }))

const SIZE = { flavor: 'small', cpus: 1, memoryMiB: 512 }
const COSTS = {
  ...{ service: 'worker', seconds: 7200, idleSeconds: 60, unpricedSeconds: 0 },
  money: [{ amount: 0.2, currency: 'EUR' }],
}
const SLOT = { service: 'worker', cloud: 'here', slot: 3, generation: 2 }

function stateWithRecords(count: number): AgentState {
  const records = Array.from({ length: count }, (_, slot) =>
    newRecord({ cluster: 'clu_1', slot: { ...SLOT, slot }, specHash: 'one', size: SIZE }, 1000),
  )
  return {
    records: new Map(records.map((record) => [record.name, record])),
    generations: new Map([['clu_1/worker/3', 2]]),
    discarded: new Map([['muster-old', 1000]]),
    managedClusterTags: new Set(['abcdefg']),
    orphans: new Map([
      [
        'gfedcba',
        { machines: [{ id: 'vm', name: 'muster-one', isEnding: false, createdAt: 7 }], generation: 3, since: 5 },
      ],
    ]),
    unreachableSince: new Map(),
    backoffs: new Map([
      ['service worker', { since: 1, until: Infinity, failures: 1, code: 'invalid', message: 'no such image' }],
    ]),
    costs: new Map([['clu_1', [{ day: '2026-01-31', services: [COSTS] }]]]),
    spending: new Map([['acc_1', { month: '2026-01', sums: { EUR: 1.5 } }]]),
    account: { id: 'project', region: undefined },
    alarm: undefined,
  }
}

test('loads what was saved, without removed records and their requests', () => {
  const full = stateWithRecords(3)
  const [name = ''] = full.records.keys()
  const first = openJournal(path)
  first.save(EMPTY_STATE, full)
  first.saveRequest(name, 'token')
  first.close()
  const second = openJournal(path)
  expect(second.load()).toEqual(full)
  expect(second.requestOf(name)).toBe('token')
  const rest = { ...full, records: new Map([...full.records].slice(1)), generations: new Map() }
  second.save(full, rest)
  expect(second.load()).toEqual(rest)
  expect(second.requestOf(name)).toBeUndefined()
  second.close()
})

test('is readable only by its owner, and by one process at a time', () => {
  const journal = openJournal(path)
  journal.save(EMPTY_STATE, stateWithRecords(1))
  for (const suffix of ['', '-wal']) expect(statSync(path + suffix).mode & 0o077).toBe(0)
  expect(() => openJournal(path)).toThrow(expect.objectContaining({ code: 'in-use' }))
  journal.close()
})

test('recovers from a truncated write, and rejects corruption in the middle', () => {
  const journal = openJournal(path)
  journal.save(EMPTY_STATE, stateWithRecords(1))
  const wal = readFileSync(`${path}-wal`)
  const main = readFileSync(path)
  journal.save(stateWithRecords(1), stateWithRecords(200))
  const longer = readFileSync(`${path}-wal`)
  journal.close()

  writeFileSync(path, main)
  writeFileSync(`${path}-wal`, longer.subarray(0, wal.length + 100))
  const reopened = openJournal(path)
  expect(reopened.load()).toEqual(stateWithRecords(1))
  reopened.save(stateWithRecords(1), stateWithRecords(200))
  reopened.close()

  const whole = readFileSync(path)
  whole.fill(0x58, 4096, 16_384)
  writeFileSync(path, whole)
  expect(() => openJournal(path).load()).toThrow(expect.objectContaining({ code: 'state-damaged' }))
  truncateSync(path, 5000)
  expect(() => openJournal(path).load()).toThrow(expect.objectContaining({ code: 'state-damaged' }))
})

test('refuses an entry that does not match its schema, unless it is a cache', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'muster-journal-'))
  const journal = openJournal(join(folder.path, 'journal.db'))
  onTestFinished(() => journal.close())
  journal.setEntry('boot-times', 'many')
  expect(createBootTimes(journal).timeoutMs()).toBeGreaterThan(0)
  checkEntries(journal)

  journal.setEntry('launches enabled', 'no')
  expect(() => checkEntries(journal)).toThrow('"launches enabled" in the journal is damaged')
  journal.setEntry('alarm', { reason: 'unheard-of', since: 1 })
  expect(() => journal.load()).toThrow(expect.objectContaining({ code: 'state-damaged' }))
})
