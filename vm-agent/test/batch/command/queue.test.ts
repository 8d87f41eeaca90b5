import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { expect, test } from 'vitest'
import { createQueueClient } from '../../../src/batch/queue-client.ts'
import { createQueueProgramRunner } from '../../../src/batch/queue-program.ts'

const readQueue = createQueueClient({
  clock: systemClock,
  log: silentLog,
  run: createQueueProgramRunner(systemClock),
}).readQueue
const { signal } = new AbortController()
const print = (text: string) => readQueue({ source: 'command', command: ['/bin/echo', text] }, signal)

test('a command prints the queue as JSON', async () => {
  const report = { waiting: [{ slots: 1, jobs: 2 }], machines: [] }
  expect(await print(JSON.stringify(report))).toEqual(report)
})

test.each([
  ['no JSON', 'waiting: 3', 'it is not JSON'],
  ['a key that is misspelled', '{"waitng": [], "machines": []}', 'waiting'],
  ['a number that is none', '{"waiting": [{"slots": 1, "jobs": "2"}], "machines": []}', '/waiting/0/jobs'],
])('%s is rejected with its location', async (_, text, location) => {
  await expect(print(text)).rejects.toMatchObject({ code: 'bad-report', message: expect.stringContaining(location) })
  await expect(print(text)).rejects.toThrow('The output of /bin/echo')
})

test('a failing program and an unreadable queue are reported', async () => {
  const command = ['/bin/sh', '-c', 'echo the queue is away >&2; exit 3']
  await expect(readQueue({ source: 'command', command }, signal)).rejects.toThrow('the queue is away')
  await expect(readQueue({ source: 'pigeons' }, signal)).rejects.toThrow('does not support the queue source "pigeons"')
})

test('a program that hangs is killed after 20 seconds and reported', async () => {
  const clock = createVirtualClock()
  const read = createQueueClient({ clock, log: silentLog, run: createQueueProgramRunner(clock) }).readQueue
  const ended = read({ source: 'command', command: ['/bin/sleep', '3600'] }, signal).catch((error: unknown) => error)
  await clock.advance(20_000)
  const message = '/bin/sleep cannot read the queue: it timed out'
  expect(await ended).toMatchObject({ code: 'no-queue', message })
})

test('entries that exceed a limit are skipped and reported, and the others count', async () => {
  const waiting = [
    { slots: 1e9, jobs: 1 },
    { slots: 1, jobs: 1, needs: [['x'.repeat(500)]] },
    { slots: 2, jobs: 3 },
  ]
  expect(await print(JSON.stringify({ waiting, machines: [] }))).toEqual({
    waiting: [{ slots: 2, jobs: 3 }],
    machines: [],
    skipped: 'Skipped 2 of 3 groups of pending jobs: their requirements are out of range.',
  })
})

test('a command may print one entry per job', async () => {
  const script = `echo '{"machines":[],"waiting":['; yes '{"slots":1,"jobs":1},' | head -n 20000; echo '{"slots":1,"jobs":1}]}'`
  const { waiting } = await readQueue({ source: 'command', command: ['/bin/sh', '-c', script] }, signal)
  expect(waiting).toEqual([{ slots: 1, jobs: 20_001 }])
})
