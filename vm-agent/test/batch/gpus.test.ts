import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { createGpuCheck } from '../../src/batch/gpu-check.ts'
import { decodeCondorQueue, INITIAL_CONDOR_STATE } from '../../src/batch/htcondor/queue-report.ts'
import { decodeSlurmQueue } from '../../src/batch/slurm/parse-queue.ts'
import { jobLine, requestsIn } from './slurm/slurm-output.ts'

const job = (state: string, cpus: number, nodes: number, gpus: string) =>
  jobLine({ state, nodeList: 'w1', cpus, nodes, gpus, memory: '100M', tres: 'cpu=1,mem=100M,node=1' })

/** The fields are as Slurm 22.05.8 and 24.11.5 print them. */
test.each([
  ['--gres=gpu', 1, 1, 'gres:gpu;N/A;N/A;N/A;N/A;N/A;1;*', { gpus: { count: 1 } }],
  ['--gres=gpu:t4', 1, 1, 'gres/gpu:t4;N/A;N/A;N/A;N/A;N/A;1;*', { gpus: { count: 1, model: 't4' } }],
  ['--gres=shard:t4:15', 1, 1, 'gres/shard:t4:15;N/A;N/A;N/A;N/A;N/A;1;*', { gpus: { count: 0.25, model: 't4' } }],
  ['--gres=gpu:0', 1, 1, 'gres/gpu:0;N/A;N/A;N/A;N/A;N/A;1;*', {}],
  ['--gpus=3', 1, 2, 'N/A;gres:gpu:3;N/A;N/A;N/A;N/A;1;*', { machines: 2, gpus: { count: 2 } }],
  [
    '--gpus-per-task=t4:1',
    4,
    1,
    'N/A;N/A;cpu=2,gres/gpu:t4=1;N/A;N/A;N/A;2;*',
    { slots: 4, gpus: { count: 2, model: 't4' } },
  ],
  ['--gpus-per-socket=1', 1, 1, 'N/A;N/A;N/A;gres:gpu:1;N/A;N/A;1;2', { gpus: { count: 2 } }],
  ['--cpus-per-gpu=2', 1, 1, 'N/A;gres:gpu:2;N/A;N/A;gres:gpu:2;N/A;1;*', { slots: 4, gpus: { count: 2 } }],
  ['--mem-per-gpu=1G', 1, 1, 'gres/gpu:2;N/A;N/A;N/A;N/A;gres/gpu:1024;1;*', { memoryMiB: 2048, gpus: { count: 2 } }],
])('a Slurm job with %s', (_, cpus, nodes, fields, expected) => {
  const waiting = requestsIn(decodeSlurmQueue(job('PENDING', cpus, nodes, fields), '').report)
  expect(waiting).toEqual([{ slots: 1, jobs: 1, memoryMiB: 100, ...expected }])
})

test("a Slurm node's GPUs are in use once their job is listed as running", () => {
  const node = 'w1|mix|1/1/0/2;gpu:t4:2;gpu:t4:1(IDX:0)|10.0.0.2|3000|100|(null)|6818|none\n'
  const machinesWith = (state: string) =>
    decodeSlurmQueue(job(state, 1, 1, 'N/A;gres:gpu:1;N/A;N/A;N/A;N/A;1;*'), node).report.machines
  expect(machinesWith('PENDING')).toMatchObject([{ gpus: { count: 2, model: 't4' }, usedGpus: 0 }])
  expect(machinesWith('RUNNING')).toMatchObject([{ slots: 2, usedGpus: 1 }])
})

test('HTCondor jobs and machines report their GPUs', () => {
  const jobs = '1 1 2 5 1 1 0 0 0 128/1 slot1_1@w1 <10.0.0.2:9618> 0 -\n2 2 1 5 1 1 0 0 0 128/2 - - 0 -\n'
  const machines = 'w1 <10.0.0.2:9618> Unclaimed false 1 2 true 1872 2000 1 2\n'
  expect(decodeCondorQueue({ jobs, machines }, INITIAL_CONDOR_STATE, 0).report).toMatchObject({
    waiting: [{ jobs: 1, memoryMiB: 128, gpus: { count: 2 } }],
    machines: [{ gpus: { count: 2 }, usedGpus: 1 }],
  })
})

const CARD = {
  'sys/bus/pci/devices/0000:00:05.0/vendor': '0x10de\n',
  'sys/bus/pci/devices/0000:00:05.0/class': '0x030200\n',
}

test.each([
  [{ 'dev/nvidiactl': '' }, 'it can use 0 of 1 GPU: the cloud has attached none; check the flavor'],
  [CARD, 'it can use 0 of 1 GPU: the NVIDIA driver is not loaded; use an image that includes it'],
  [{ ...CARD, 'dev/nvidia0': '' }, undefined],
  [{ 'dev/dri/renderD128': '', 'sys/class/drm/renderD128/device/vendor': '0x1002\n' }, undefined],
])('a GPU worker with %j reports: %s', async (files, message) => {
  const root = mkdtempSync(join(tmpdir(), 'muster-gpus-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), text)
  }
  const check = createGpuCheck({ root, run: async () => undefined, expected: () => ({ count: 1 }) })
  expect(await check(new AbortController().signal)).toEqual(message && { state: 'unusable', message })
})
