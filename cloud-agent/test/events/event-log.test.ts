import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { openEventLog } from '../../src/events/event-log.ts'
import { openJournal } from '../../src/journal/journal.ts'

const event = (text: string) => ({
  cluster: 'clu_01jd0000000000000000000000',
  at: '2026-01-31T12:00:00Z',
  text,
  isProblem: false,
})

function temporaryJournal(stack: DisposableStack) {
  const folder = mkdtempSync(join(tmpdir(), 'muster-events-'))
  stack.defer(() => rmSync(folder, { recursive: true, force: true }))
  const path = join(folder, 'journal.db')
  return () => openJournal(path)
}
const fail = (error: unknown) => {
  throw error
}

test('event numbers continue after a restart, and acknowledged events are not resent', () => {
  using stack = new DisposableStack()
  const open = temporaryJournal(stack)
  const first = open()
  const log = openEventLog(first.events, fail)
  for (const text of ['one', 'two', 'three']) log.add(event(text))
  log.confirm(2)
  first.close()
  const second = open()
  const reopened = openEventLog(second.events, fail)
  reopened.add(event('four'))
  expect(reopened.pending().map(({ number, text }) => [number, text])).toEqual([
    [3, 'three'],
    [4, 'four'],
  ])
  // This also applies when no events are left, because the coordinator skips numbers that it has seen.
  reopened.confirm(4)
  second.close()
  const third = open()
  const last = openEventLog(third.events, fail)
  last.add(event('five'))
  expect(last.pending()).toMatchObject([{ number: 5, text: 'five' }])
  third.close()
})

test('stays bounded while the coordinator is down, dropping the oldest events and the start of console output', () => {
  using stack = new DisposableStack()
  const { events, close } = temporaryJournal(stack)()
  const log = openEventLog(events, fail)
  for (let number = 1; number <= 1100; number += 1) log.add(event(`${number}`))
  expect(log.pending()).toHaveLength(100)
  expect(log.pending()[0]?.number).toBe(101)
  expect(events.all()).toHaveLength(1000)
  log.confirm(1100)
  log.add({ ...event('x'.repeat(5000)), details: `${'a'.repeat(9000)}the end` })
  const [last] = log.pending()
  expect([last?.text.length, last?.details?.length, last?.details?.endsWith('the end')]).toEqual([1000, 8000, true])
  close()
})

test('a cluster with many events evicts only its own', () => {
  using stack = new DisposableStack()
  const journal = temporaryJournal(stack)()
  const log = openEventLog(journal.events, fail)
  const other = 'clu_01jd0000000000000000000001'
  for (let number = 1; number <= 20; number += 1) log.add({ ...event(`${number}`), cluster: other })
  for (let number = 1; number <= 1100; number += 1) log.add(event(`${number}`))
  expect(
    log
      .pending()
      .slice(0, 21)
      .map(({ text }) => text),
  ).toEqual([...Array.from({ length: 20 }, (_, at) => `${at + 1}`), '121'])
  journal.close()
})

test("starts numbering above a lost journal's events, then continues from its own", () => {
  using stack = new DisposableStack()
  const lost = temporaryJournal(stack)()
  const log = openEventLog(lost.events, fail, 1_000_000)
  for (let count = 0; count < 50; count += 1) log.add(event('the cluster comes up'))
  lost.close()
  const open = temporaryJournal(stack)
  const numbers = [1_001_000, 9_000_000].map((now) => {
    const journal = open()
    const next = openEventLog(journal.events, fail, now)
    next.add(event('one more'))
    journal.close()
    return next.pending().at(-1)?.number ?? 0
  })
  expect(numbers[0]).toBeGreaterThan(1_000_050)
  expect(numbers[1]).toBe((numbers[0] ?? 0) + 1)
})
