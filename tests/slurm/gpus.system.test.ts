import { workerShapes } from '@muster/clusters/autoscaler/worker-shapes.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { MachineSetup } from '@muster/protocol/wire/clusters/machine-setup.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { SLURM_JOBS } from '@muster/vm-agent/batch/slurm/parse-jobs.ts'
import { SLURM_NODES } from '@muster/vm-agent/batch/slurm/parse-nodes.ts'
import { decodeSlurmQueue } from '@muster/vm-agent/batch/slurm/parse-queue.ts'
import { createSlurmQueue } from '@muster/vm-agent/batch/slurm/queue.ts'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { TESTED_RELEASES } from '../run/variant.ts'
import { type StockMachine, startStockMachine } from '../stock-images/stock-machine.ts'
import { untilTrue } from '../stock-images/test-packages.ts'
import { until } from '../until.ts'
import { withSlurmInstalled } from './packages.ts'

const CONTEXT = '[amiconfig]\nplugins=slurm\n[slurm]\nmunge_key=0123456789abcdef\n'
const T4 = { count: 2, model: 't4' }
const SETUP: MachineSetup = { cluster: 'lab', name: 'gpu-north-0', service: 'gpu', cloud: 'north', gpus: T4 }
const DEFINITION: ClusterDefinition = {
  services: [
    { name: 'gpu', kind: 'scalable', max: 4, flavor: { cpus: 4, memoryMiB: 4000, gpus: 2, gpuModel: 't4' } },
    { name: 'small', kind: 'scalable', max: 4, flavor: { cpus: 2, memoryMiB: 1000 } },
    {
      name: 'large',
      kind: 'scalable',
      max: 4,
      flavor: { cpus: 8, memoryMiB: 16_000 },
      parameters: { features: 'big' },
    },
  ],
  clouds: [{ name: 'north' }, { name: 'south' }],
}
const LIMIT_MS = 900_000

describe.each(TESTED_RELEASES)(
  'Slurm with fake GPUs on stock %s',
  { tags: ['nspawn-machines'], timeout: LIMIT_MS },
  (release) => {
    let head: StockMachine
    let worker: StockMachine
    const run = (argv: readonly string[]) => head.must(argv.map((argument) => `'${argument}'`).join(' '))
    const readQueue = async () => decodeSlurmQueue(await run(SLURM_JOBS), await run(SLURM_NODES)).report
    const submit = (options: string) => head.must(`sbatch -D / -o /dev/null --mem=10M ${options} --wrap 'sleep 600'`)

    beforeAll(async () => {
      head = await startStockMachine(withSlurmInstalled(release))
      worker = await head.addMachine('second')
      const hosts = `${head.machine.address} head-0\n${worker.machine.address} ${SETUP.name}`
      await head.must(`hostname head-0; echo '${hosts}' >>/etc/hosts`)
      await worker.must(`hostname ${SETUP.name}; echo '${hosts}' >>/etc/hosts`)
      const applied = await head.apply(`${CONTEXT}role=head\n`)
      expect(applied.code, applied.stdout).toBe(0)
      await createSlurmQueue({ clock: systemClock, log: silentLog, run }).reconcilePlaceholders?.(
        workerShapes({ definition: DEFINITION, clouds: new Map() }, new Map()),
        new AbortController().signal,
      )
    }, LIMIT_MS)
    afterAll(() => head?.remove())

    test.each([
      ['', {}],
      ['--gres=gpu', { gpus: { count: 1 } }],
      ['--gres=gpu:t4:2', { gpus: T4 }],
      ['--gres=shard:15', { gpus: { count: 0.25 } }],
      ['--gres=shard:t4:30', { gpus: { count: 0.5, model: 't4' } }],
      ['--gpus=2', { gpus: { count: 2 } }],
      ['--gpus=4', { machines: 2, gpus: { count: 2 } }],
      ['--gpus-per-node=t4:1', { gpus: { count: 1, model: 't4' } }],
      ['--gpus-per-task=1 --ntasks=2', { slots: 2, gpus: { count: 2 } }],
      ['--gpus=2 --cpus-per-gpu=2', { slots: 4, gpus: { count: 2 } }],
    ])('without a worker, a job with "%s" waits and needs %j', async (options, needs) => {
      await submit(options)
      const { waiting } = await readQueue()
      await head.must('scancel --user=root')
      const sizes = waiting.map(({ slots, machines, gpus }) => ({ slots, machines, gpus }))
      expect(sizes).toEqual([{ slots: 1, ...needs }])
    })

    test('sbatch knows the largest worker and the most workers', async () => {
      await expect(submit('-c64')).rejects.toThrow('the largest worker has 8')
      await expect(submit('-N5 --constraint=any-cloud')).rejects.toThrow('at most 4')
    })

    // Jobs get 85% of a flavor's memory, and a share that is above the smallest has a margin of 1%.
    test.each([
      ['', 425],
      ['--constraint=south', 425],
      ['--ntasks=8', 425],
      [`--constraint='big|south'`, 425],
      ['--gpus=1', 841],
      ['--gres=gpu:t4:2', 841],
      ['--gres=shard:15', 841],
      ['--constraint=big', 1683],
      ['--constraint=big,south', 1683],
      ['--constraint=big --nodes=2', 1683],
      ['--cpus-per-task=4', 1683],
      ['--nodes=1 --ntasks=4', 1683],
      ['--constraint=big --mem-per-cpu=100', 100],
      ['--constraint=big --mem=100', 100],
    ])('a job with "%s" gets the share of memory of the workers that can run it: %i MiB', async (options, share) => {
      const id = await head.must(`sbatch --parsable -D / -o /dev/null ${options} --wrap true`)
      expect(await head.must(`squeue --noheader --jobs=${id} --format=%m; scancel ${id}`)).toBe(`${share}M`)
    })

    test('a job for GPUs that no service has is rejected', async () => {
      await expect(submit('--gres=gpu:3')).rejects.toThrow('Requested node configuration is not available')
      await expect(submit('--gres=gpu:a100:1')).rejects.toThrow('Requested node configuration is not available')
    })

    test('a worker stays out of the queue until it has its devices, and then runs the job that waited', async () => {
      await submit('--gpus=t4:1')
      const text = `${CONTEXT}role=worker\nhead=${head.machine.address}\n`
      await worker.applySetup(text, SETUP)
      expect(await worker.must('journalctl --unit=slurmd')).toContain('Found 0 of 2 GPUs')
      expect((await readQueue()).machines).toEqual([])
      await worker.must('mknod /dev/nvidia0 c 1 5; mknod /dev/nvidia1 c 1 7')
      const machines = await until(
        'the job to start',
        async () => {
          const report = await readQueue()
          return report.waiting.length === 0 ? report.machines : undefined
        },
        { timeoutMs: 90_000 },
      )
      expect(machines).toMatchObject([{ name: SETUP.name, gpus: T4, usedGpus: 1 }])
      expect(
        await head.must('srun --quiet -D / --mem=10M --gres=gpu:1 printenv CUDA_VISIBLE_DEVICES </dev/null'),
      ).toMatch(/^[01]$/)
      await head.must('scancel --user=root')
      expect(await head.must('srun --quiet -D / --mem=10M --gpus=2 printenv CUDA_VISIBLE_DEVICES </dev/null')).toBe(
        '0,1',
      )
    })

    test('two halves share a card, and a worker that registered without shards gets them', async () => {
      // Slurm updates a node's usage only when it lists all nodes.
      const states = () => head.must(`sinfo --noheader --Node --format='%N %T'`)
      const untilIdle = () => expect.poll(states, { interval: 1000 }).toContain(`${SETUP.name} idle`)
      await untilIdle()
      await worker.must('systemctl stop slurmd')
      await head.must(`scontrol delete NodeName=${SETUP.name}`)
      // As 0.5.0 started it.
      await worker.must(`sed -i /Name=shard/d /etc/slurm/gres.conf
        systemd-run --unit=former /usr/sbin/slurmd -D -Z --conf 'CPUs=2 RealMemory=100 Gres=gpu:t4:2'`)
      await untilIdle()
      await worker.must('systemctl stop former; systemctl start slurmd')
      await untilIdle()

      await head.must(
        `sbatch -D / -o /tmp/card-%a --mem=10M --gres=shard:t4:30 --array=1-2 --wrap 'printenv CUDA_VISIBLE_DEVICES; sleep 600'`,
      )
      await untilTrue(worker, 'test -s /tmp/card-1 && test -s /tmp/card-2')
      expect(await worker.must('cat /tmp/card-1 /tmp/card-2')).toBe('0\n0')
      expect((await readQueue()).machines).toMatchObject([{ gpus: T4, usedGpus: 1 }])
      await head.must('scancel --user=root')
    })
  },
)
