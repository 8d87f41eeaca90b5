import { expect, test } from 'vitest'
import type { Phase } from '../../src/lifecycle/instance-record.ts'
import { type BootTimes, createBootTimes } from '../../src/reconciler/boot-times.ts'
import { sampleRecord } from '../lifecycle/sample-record.ts'

const MINUTE = 60_000
const LEAST_MS = 15 * MINUTE

/** A journal with one entry. */
function journalWith(first?: unknown) {
  const written = [first]
  return { written, getEntry: () => written.at(-1), setEntry: (_: string, value: unknown) => void written.push(value) }
}

const recordIn = (phase: Phase) => sampleRecord({ phase, requestedAt: MINUTE })

function boot(times: BootTimes, minutes: number, count = 1): void {
  const change = { before: recordIn('booting'), after: recordIn('joined') }
  for (let index = 0; index < count; index += 1) times.observe(change, (1 + minutes) * MINUTE)
}

test('slow boots raise the boot timeout, even across a restart, until fifty fast boots follow', () => {
  const journal = journalWith()
  boot(createBootTimes(journal), 12, 50)
  const restarted = createBootTimes(journal)
  expect(restarted.timeoutMs()).toBe(36 * MINUTE)
  boot(restarted, 12, 50)
  boot(restarted, 1, 50)
  expect([restarted.timeoutMs(), createBootTimes(journal).timeoutMs()]).toEqual([LEAST_MS, LEAST_MS])
})

test('the slowest boots of a burst, which join last, do not determine the timeout', () => {
  const times = createBootTimes(journalWith())
  const numbers = Array.from({ length: 200 }, (_, number) => number)
  const minutesOf = (number: number) => (number % 20 === 0 ? 14 : 6)
  for (const requestedAt of numbers.toSorted((one, other) => minutesOf(one) - minutesOf(other))) {
    const change = { before: recordIn('booting'), after: sampleRecord({ phase: 'joined', requestedAt }) }
    times.observe(change, requestedAt + minutesOf(requestedAt) * MINUTE)
  }
  expect(times.timeoutMs()).toBe(18 * MINUTE)
})

test('boots that do not change the timeout are not written to the journal', () => {
  const journal = journalWith()
  boot(createBootTimes(journal), 1, 100)
  expect(journal.written).toEqual([undefined])
})

test.each([
  { what: 'was adopted without a journal', before: undefined, after: recordIn('joined') },
  { what: 'had already joined', before: recordIn('joined'), after: recordIn('joined') },
  { what: 'resumes after draining', before: recordIn('draining'), after: recordIn('joined') },
  { what: 'never joins', before: recordIn('booting'), after: recordIn('deleting') },
  { what: 'was requested at an unknown time', before: recordIn('booting'), after: sampleRecord({ phase: 'joined' }) },
])('a machine that $what does not affect the boot timeout', (change) => {
  const times = createBootTimes(journalWith())
  times.observe(change, 600 * MINUTE)
  expect(times.timeoutMs()).toBe(LEAST_MS)
})

test('invalid boot times in the journal are ignored', () => {
  expect(createBootTimes(journalWith({ boots: 1 })).timeoutMs()).toBe(LEAST_MS)
  expect(createBootTimes(journalWith([10 * MINUTE, 'long', null])).timeoutMs()).toBe(30 * MINUTE)
})
