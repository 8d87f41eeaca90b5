import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { QueueReport } from '@muster/clusters/autoscaler/queue-report.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { expect, onTestFinished, test } from 'vitest'
import { openQueue } from '../../demo/queue/queue.ts'
import { startProgram } from '../program.ts'
import { until } from '../until.ts'

async function openTestQueue() {
  const folder = await mkdtemp(join(tmpdir(), 'muster-test-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true, maxRetries: 10 }))
  const queue = await openQueue(join(folder, 'queue'))
  const report = async () => decodeJson(QueueReport, (await startProgram(queue.report, []).ended).stdout)
  const startWorker = async (name: string) => {
    const settings = join(folder, name)
    await writeFile(settings, `MACHINE=${name}\n`)
    const worker = startProgram('setsid', [join(queue.folder, 'work'), settings])
    const lose = async () => {
      if (worker.child.exitCode === null && worker.child.signalCode === null) process.kill(-worker.pid, 'SIGKILL')
      await worker.ended
    }
    onTestFinished(lose)
    const runDrain = async (arg: 'drain' | 'resume') =>
      (await startProgram(join(queue.folder, 'drain'), [settings, arg]).ended).code === 0
    return { lose, runDrain }
  }
  await queue.add(2, 'until [ -e ready ]; do sleep 0.1; done; echo "$MACHINE"')
  return { queue, report, startWorker }
}

const waiting = (jobs: number) => [{ slots: 1, jobs }]

test('a draining worker finishes its job and takes the next one only after it is resumed', async () => {
  const { queue, report, startWorker } = await openTestQueue()
  const worker = await startWorker('worker-meadow-0')
  await until('a job to begin', async () => (await queue.startedJobs()).length === 1 || undefined)
  expect(await worker.runDrain('drain')).toBe(false)
  await writeFile(join(queue.folder, 'ready'), '')
  await until('the drain', async () => (await worker.runDrain('drain')) || undefined)
  expect(await queue.startedJobs()).toEqual([{ output: 'worker-meadow-0', isEnded: true }])
  expect((await report())?.waiting).toEqual(waiting(1))
  await worker.runDrain('resume')
  await until('the next job', async () => (await queue.startedJobs()).length === 2 || undefined)
})

test("a lost worker's job is requeued and runs on another worker", async () => {
  const { queue, report, startWorker } = await openTestQueue()
  expect(await report()).toEqual({ waiting: waiting(2), machines: [], totals: { running: 0, pending: 2 } })
  const first = await startWorker('worker-meadow-0')
  await until('a job to run', async () => (await report())?.machines[0]?.usedSlots === 1 || undefined)
  expect(await report()).toEqual({
    waiting: waiting(1),
    totals: { running: 1, pending: 1 },
    machines: [{ name: 'worker-meadow-0', slots: 1, usedSlots: 1 }],
  })
  await first.lose()
  await until('the end of its job', async () => (await report())?.machines.length === 0 || undefined)
  expect(await report()).toEqual({ waiting: waiting(2), machines: [], totals: { running: 0, pending: 2 } })

  await startWorker('worker-harbor-1')
  await writeFile(join(queue.folder, 'ready'), '')
  const ended = async () => (await queue.startedJobs()).filter(({ isEnded }) => isEnded).length
  await until('the end of both jobs', async () => (await ended()) === 2 || undefined)
  const done = { output: 'worker-harbor-1', isEnded: true }
  expect(await queue.startedJobs()).toEqual([done, done])
  expect((await report())?.waiting).toEqual(waiting(0))
})
