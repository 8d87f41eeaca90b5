import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { createQueueClient } from '@muster/vm-agent/batch/queue-client.ts'
import { expect, test } from 'vitest'
import { createLab } from '../rig/lab.ts'
import { until } from '../until.ts'
import { startSlurmMachine } from './slurm-machine.ts'

const SIZE = { cpus: 2, memoryMiB: 2000 }

test('a job that starts while Slurm is being polled is counted once', { tags: ['slurm'] }, async () => {
  await using stack = new AsyncDisposableStack()
  const folder = mkdtempSync(join(tmpdir(), 'muster-slurm-'))
  stack.defer(() => rmSync(folder, { recursive: true, force: true }))
  const lab = createLab([{ name: 'north' }])
  stack.defer(() => lab.remove())
  const values = {
    'cluster.secret.munge': '0f'.repeat(32),
    'service.head.address': '10.77.1.10',
    'self.cloud': 'north',
  }
  const start = (name: string, context: 'slurm-head' | 'slurm-worker') => {
    const machine = startSlurmMachine(lab.addHost('north', name), folder, { ...SIZE, context, values })
    stack.defer(async () => void (await machine.program.stop('SIGKILL')))
    return machine
  }
  const head = start('boss', 'slurm-head')
  start('near', 'slurm-worker')
  const untilPrinted = (command: string, text: string) =>
    until(`${command} to say ${text}`, async () => (await head.run(command)).trim() === text || undefined)
  await untilPrinted('sinfo --noheader --Node --format=%t', 'idle')
  await head.run('scontrol update NodeName=near State=DRAIN Reason=test')
  await head.run(`sbatch -D / -o /dev/null --wrap 'sleep 600'`)

  let isFirst = true
  const readQueue = createQueueClient({
    clock: systemClock,
    log: silentLog,
    connect: async () => undefined,
    run: async (argv) => {
      const text = (await head.output(argv)) ?? ''
      if (!isFirst) return text
      isFirst = false
      await head.run('scontrol update NodeName=near State=RESUME')
      await untilPrinted('squeue --noheader --format=%t', 'R')
      return text
    },
  }).readQueue
  const read = () => readQueue({ source: 'slurm' }, new AbortController().signal)
  expect(await read()).toMatchObject({ waiting: [{ jobs: 1 }], machines: [{ usedSlots: 0, usedMemoryMiB: 0 }] })
  expect(await read()).toMatchObject({ waiting: [], machines: [{ usedSlots: 1, usedMemoryMiB: 500 }] })
  await head.run('scancel --user=root')
})
