import { expect, test } from 'vitest'
import { createRunTracker } from '../../../src/batch/ended-jobs.ts'
import { decodeSlurmEnded, decodeSlurmRun } from '../../../src/batch/slurm/parse-history.ts'

const IDLE = { slots: 1, usedSlots: 0 }
const REPORT = {
  waiting: [],
  machines: [
    { ...IDLE, name: 'cpu-0' },
    { ...IDLE, name: 'gpu-0', gpus: { count: 1 } },
  ],
}

test('runs are remembered, and on a GPU worker only those with GPUs count', () => {
  const track = createRunTracker(decodeSlurmRun)
  const read = (...lines: string[]) => track(REPORT, lines.join('\n')).machines.map(({ lastRunAt }) => lastRunAt)
  expect(
    read(
      'CD|0:00|cpu-0|2000|3|9|N/A|(null)     ',
      'CA|0:01|cpu-[0-1]|2000|2|7|N/A|muster-run ',
      'CD|0:00|gpu-0|2000|1|5|N/A|muster-run ',
    ),
  ).toEqual([7000, undefined])
  expect(read('F|0:00|gpu-0|2000|4|11|gres:gpu:1|muster-run ')).toEqual([7000, 11_000])
})

test("a canceled job says nothing about its worker's health", () => {
  expect(decodeSlurmEnded('CA|0:01|cpu-0|2000|2|7|N/A|(null)').size).toBe(0)
})
