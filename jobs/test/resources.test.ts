import { expect, test } from 'vitest'
import {
  explainMisfit,
  fits,
  formatWorkerSizes,
  parseGpus,
  parseTime,
  parseWorkerSize,
} from '../src/cluster/resources.ts'
import { managedSlurm, readDirectives, slurm } from '../src/cluster/slurm.ts'

test('durations need units', () => {
  expect(['90s', '2h', '1d12h', '02:30:00', '1-00:00:01'].map(parseTime)).toEqual([2, 120, 2160, 150, 1441])
  for (const text of ['30', '2:30', '0m', '']) expect(() => parseTime(text)).toThrow('duration')
})

test('a request is compared with the nodes that Slurm lists', () => {
  const [plain, gpu] = [parseWorkerSize(['8', '15990', '(null)']), parseWorkerSize(['4', '8000', 'gpu:a100:2(S:0)'])]
  expect([plain, gpu].map((worker) => fits({ gpus: 'a100:2' }, worker))).toEqual([false, true])
  expect(fits({ memory: 16 * 1024 }, plain)).toBe(false)
  expect(fits({ memory: Math.ceil(15.6 * 1024) }, plain)).toBe(true)
  expect(formatWorkerSizes([gpu, plain, gpu])).toBe('8 CPUs, 15.6G of memory; 4 CPUs, 7.8G of memory, 2 a100 GPUs')
})

test('a request for GPUs is told when no worker has any', () => {
  const [plain, gpu] = [parseWorkerSize(['8', '15990', '(null)']), parseWorkerSize(['4', '8000', 'gpu:2'])]
  expect(explainMisfit({ gpus: '1' }, [plain])).toEqual({
    problem: 'has GPUs',
    remedy: expect.stringContaining('Leave out --gpus'),
  })
  expect(explainMisfit({ gpus: '4' }, [plain, gpu]).problem).toBe('is large enough for this job')
  expect(explainMisfit({ cpus: 16 }, [plain]).problem).toBe('is large enough for this job')
})

test('a share of a GPU is above 0 and below 1', () => {
  for (const text of ['0.25', '.5', 'a100:0.5']) expect(parseGpus(text)).toBe(text)
  for (const text of ['0', '0.0', '1.5', '0,5', '1/4']) expect(() => parseGpus(text)).toThrow('such as 0.25')
})

test.each([
  ['0.25', 'shard:15'],
  ['0.1', 'shard:6'],
  ['0.333', 'shard:20'],
  ['a100:.5', 'shard:a100:30'],
  ['a100:2', 'gpu:a100:2'],
])("--gpus %s is --gres=%s on Muster's Slurm", (gpus, gres) => {
  expect(managedSlurm.submitOptions({ name: 'a', gpus }, readDirectives(''))).toContain(`--gres=${gres}`)
})

test("another site's Slurm gets only whole GPUs", () => {
  const submit = (gpus: string) => slurm.submitOptions({ name: 'a', gpus }, readDirectives(''))
  expect(() => submit('a100:0.5')).toThrow('a share of a GPU')
  expect(submit('a100:2')).toContain('--gres=gpu:a100:2')
})
