import { join } from 'node:path'
import { type BatchClouds, startBatchClouds } from '../cluster/batch-clouds.ts'
import { lxcVariables } from '../cluster/machines.ts'
import { testImage } from '../image/test-image.ts'
import { explainMissing } from '../needs/missing.ts'
import { outputOf, PROJECT_ROOT, startProgram } from '../program.ts'
import type { Benchmark } from './report.ts'
import { median } from './statistics.ts'

/** Maximum number of runs. Each takes a minute or two. */
const MAX_TURNS = 5
const MAX_RATIO = 1.5
/** Name of the image without the agent. */
const PLAIN_IMAGE = 'plain'
const BY_HAND = join(PROJECT_ROOT, 'tests/cluster/by-hand.sh')

/** Measures the time from nothing until `srun` succeeds on four workers in two real clouds. */
export const realCluster: Benchmark = {
  name: 'cluster',
  title: 'A Slurm cluster with caches on two real clouds, compared with starting the same machines by hand',
  missing: () => explainMissing('lxd-clouds'),
  async run({ runs, report }) {
    const clouds = await startBatchClouds('baked')
    const seconds = { byHand: [] as number[], muster: [] as number[] }
    try {
      const { archive = '' } = await testImage('stock', { hasBatch: true, hasArchive: true })
      await clouds.addImage(archive, PLAIN_IMAGE)
      for (let turn = 1; turn <= Math.min(runs, MAX_TURNS); turn++) {
        seconds.byHand.push(await timeByHand(clouds))
        seconds.muster.push(Number(await outputOf(clouds.startScript('time-deployment.ts'))))
        report(`cluster: run ${turn}: ${seconds.byHand.at(-1)} s by hand, ${seconds.muster.at(-1)} s with Muster`)
      }
    } finally {
      await clouds.remove()
    }
    const ratio = median(seconds.muster) / median(seconds.byHand)
    const row = (what: string, times: readonly number[]) => {
      return { what, numbers: { 'median s': median(times), 'longest s': Math.max(...times) } }
    }
    return {
      name: realCluster.name,
      title: realCluster.title,
      rows: [row('muster up', seconds.muster), row('a shell script', seconds.byHand)],
      targets: [
        { goal: `at most ${MAX_RATIO} times as long as the script`, measured: ratio, isMet: ratio <= MAX_RATIO },
      ],
      notes: ['time until srun succeeds on four workers; the images differ only in the agent'],
    }
  },
}

async function timeByHand(clouds: BatchClouds): Promise<number> {
  const from = performance.now()
  await outputOf(startProgram(BY_HAND, [PLAIN_IMAGE], { env: lxcVariables(clouds) }))
  const seconds = (performance.now() - from) / 1000
  for (const { name } of clouds.clouds) {
    const listed = await clouds.lxc(['list', '--project', name, '--format', 'csv', '--columns', 'n'])
    await clouds.lxc(['delete', '--force', '--project', name, ...listed.trim().split('\n')])
  }
  return seconds
}
