import type { WorkerShape } from '@muster/clusters/autoscaler/worker-shapes.ts'
import { DEMAND_SOURCES } from '@muster/protocol/wire/clusters/clusters.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { createQueueClient } from '@muster/vm-agent/batch/queue-client.ts'
import { expect, test } from 'vitest'

const SHAPES: readonly WorkerShape[] = []

test.each(DEMAND_SOURCES)('only Slurm gets placeholder nodes: %s', async (source) => {
  const programs: string[] = []
  const run = async ([program = '']: readonly string[]) => {
    programs.push(program)
    return ''
  }
  const client = createQueueClient({ clock: systemClock, log: silentLog, run })
  await client.reconcilePlaceholders({ source }, SHAPES, new AbortController().signal)
  expect(programs).toEqual(source === 'slurm' ? ['scontrol'] : [])
})
