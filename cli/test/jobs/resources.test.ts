import { expect, test } from 'vitest'
import { fits, formatWorkerSizes, parseMemory, parseTime, parseWorkerSize } from '../../src/jobs/cluster/resources.ts'

test('sizes and durations need units', () => {
  expect(['500M', '1.5g', '2GiB'].map(parseMemory)).toEqual([500, 1536, 2048])
  expect(['90s', '2h', '1d12h', '02:30:00', '1-00:00:01'].map(parseTime)).toEqual([2, 120, 2160, 150, 1441])
  for (const text of ['16', '0G', '']) expect(() => parseMemory(text)).toThrow('unit')
  for (const text of ['30', '2:30', '0m', '']) expect(() => parseTime(text)).toThrow('duration')
})

test('a request is compared with the nodes that Slurm lists', () => {
  const [plain, gpu] = [parseWorkerSize(['8', '15990', '(null)']), parseWorkerSize(['4', '8000', 'gpu:a100:2(S:0)'])]
  expect([plain, gpu].map((worker) => fits({ gpus: 'a100:2' }, worker))).toEqual([false, true])
  expect(fits({ mem: parseMemory('16G') }, plain)).toBe(false)
  expect(fits({ mem: parseMemory('15.6G') }, plain)).toBe(true)
  expect(formatWorkerSizes([gpu, plain, gpu])).toBe('8 CPUs, 15.6G of memory; 4 CPUs, 7.8G of memory, 2 a100 GPUs')
})
