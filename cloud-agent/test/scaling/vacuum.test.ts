import { decideVacuum, type Fizzle, fizzleAfter } from '@muster/cloud-agent/scaling/vacuum.ts'
import { expect, test } from 'vitest'
import { type InstanceRecord, terminationOf } from '../../src/lifecycle/instance-record.ts'
import { sampleRecord } from '../lifecycle/sample-record.ts'

const SECOND = 1000
const MINUTE = 60 * SECOND
const FIZZLE = 10 * MINUTE
const BOOT = MINUTE
/** Idle time after which a machine powers itself off. */
const PATIENCE = 2 * MINUTE

interface Minute {
  readonly started: number
  readonly running: number
  readonly why: string
}

/** Simulates a cloud in virtual time, with work for at most `jobsAt` machines in each minute. */
function simulate(minutes: number, jobsAt: (minute: number) => number, { maxCount = 30, quota = Infinity } = {}) {
  let records: readonly InstanceRecord[] = []
  let fizzle: Fizzle | undefined
  let made = 0
  const log: Minute[] = []
  for (let minute = 0; minute < minutes; minute += 1) {
    const before = made
    let why = ''
    for (let now = minute * MINUTE; now < (minute + 1) * MINUTE; now += 10 * SECOND) {
      const joined = records.filter(({ phase }) => phase === 'joined')
      const idle = joined.slice(jobsAt(minute)).filter(({ since }) => now - since >= PATIENCE)
      for (const record of idle) {
        const after = { ...record, phase: 'deleting', termination: terminationOf('stopped') } as const
        fizzle = fizzleAfter(fizzle, { before: record, after }, { fizzleMs: FIZZLE, now })
      }
      records = records
        .filter((record) => !idle.includes(record))
        .map((record) =>
          record.phase === 'booting' && now - record.since >= BOOT
            ? { ...record, phase: 'joined', since: now }
            : record,
        )
      const decision = decideVacuum({ records, maxCount, quota: quota - records.length, fizzleMs: FIZZLE, fizzle, now })
      why = decision.why
      while (records.length < decision.count) {
        const slot = { slot: made }
        records = [
          ...records,
          sampleRecord({ slot, name: `worker ${made}`, phase: 'booting', since: now, requestedAt: now }),
        ]
        made += 1
      }
    }
    log.push({ started: made - before, running: records.length, why })
  }
  return log
}

test('starts a few machines, then adds a tenth of the maximum per minute once they stay busy', () => {
  const log = simulate(40, () => Infinity)
  expect(log.slice(0, 11).map(({ running }) => running)).toEqual(Array(11).fill(3))
  expect(log[0]?.why).toBe('the first machines are checking for work; more launch once one stays busy for 10 min')
  expect(Math.max(...log.map(({ started }) => started))).toBe(3)
  expect(log[12]?.why).toBe('work is available: 3 machines stayed busy for 10 min')
  expect(log.at(-1)).toEqual({
    ...{ started: 0, running: 30 },
    why: 'work is available: 30 machines stayed busy for 10 min; the limit in this cloud is 30',
  })
})

test('without work, one machine checks after each pause, and scale-up resumes once it finds some', () => {
  const log = simulate(120, (minute) => (minute < 60 ? 0 : Infinity))
  const total = (from: number, to: number) => log.slice(from, to).reduce((sum, { started }) => sum + started, 0)
  expect(total(0, 1)).toBe(3)
  expect(log[5]?.why).toBe('a machine exited after 2 min without finding work; pausing launches for 10 min')
  expect(total(1, 13)).toBe(0)
  // One every 13 minutes: boot, idle timeout and pause.
  expect([total(13, 26), total(26, 39), total(39, 52)]).toEqual([1, 1, 1])
  expect(Math.max(...log.slice(4, 60).map(({ running }) => running))).toBe(1)
  expect(log.at(-1)?.running).toBe(30)
})

test('when work decreases, idle machines exit and are not replaced', () => {
  const log = simulate(90, (minute) => (minute < 35 ? Infinity : 12))
  expect(log[34]?.running).toBeGreaterThan(25)
  expect(log.slice(50).every(({ running }) => running >= 12 && running <= 13)).toBe(true)
})

test('no more machines are requested when the quota is exhausted', () => {
  const log = simulate(40, () => Infinity, { quota: 5 })
  expect(log.at(-1)).toMatchObject({ running: 5, why: expect.stringContaining("; the cloud's quota is exhausted") })
})

test('only a machine that shut itself down early counts as a fizzle', () => {
  const record = sampleRecord({ phase: 'joined', since: 5 * MINUTE })
  const endsAt = (now: number, change: Partial<InstanceRecord> = {}, fizzle?: Fizzle) =>
    fizzleAfter(
      fizzle,
      { before: record, after: { ...record, termination: terminationOf('stopped'), ...change } },
      { fizzleMs: FIZZLE, now },
    )
  expect(endsAt(6 * MINUTE)).toEqual({ at: 6 * MINUTE, livedMs: MINUTE })
  expect(endsAt(6 * MINUTE, { termination: terminationOf('scale-down') })).toBeUndefined()
  expect(endsAt(6 * MINUTE, { termination: terminationOf('evicted') })).toBeUndefined()
  expect(endsAt(6 * MINUTE, { termination: undefined })).toBeUndefined()
  expect(endsAt(16 * MINUTE)).toBeUndefined()
  const former = { at: MINUTE, livedMs: 1 }
  expect(endsAt(16 * MINUTE, {}, former)).toBeUndefined()
  expect(endsAt(16 * MINUTE, {}, { ...former, at: 5 * MINUTE })).toEqual({ ...former, at: 5 * MINUTE })
})
