import { startBatchClouds } from '../cluster/batch-clouds.ts'
import { explainMissing } from '../needs/missing.ts'
import { outputOf } from '../program.ts'
import type { Benchmark } from './report.ts'
import { median } from './statistics.ts'

/** Maximum number of runs. Each takes about a minute. */
const MAX_RUNS = 5
const MAX_RATIO = 1.2

/** Measures the time from the creation of a worker with a stock image to its first job. */
export const stockWorker: Benchmark = {
  name: 'stock-worker',
  title: 'A Slurm worker from a stock image, compared with the same container set up by cloud-init',
  missing: () => explainMissing('lxd-clouds'),
  async run({ runs, report }) {
    const clouds = await startBatchClouds('stock')
    const script = clouds.startScript('time-first-job.ts', String(Math.min(runs, MAX_RUNS)))
    script.child.stdout?.on('data', (line: string) => report(`stock-worker: seconds: ${line.trim()}`))
    const lines = (await outputOf(script).finally(() => clouds.remove())).trim().split('\n')
    const times = lines.map((line) => JSON.parse(line) as { cloudInit: number; muster: number })
    const [muster, cloudInit] = [times.map((time) => time.muster), times.map((time) => time.cloudInit)]
    const ratio = median(muster) / median(cloudInit)
    const row = (what: string, seconds: readonly number[]) => {
      return { what, numbers: { 'median s': median(seconds), 'longest s': Math.max(...seconds) } }
    }
    return {
      name: stockWorker.name,
      title: stockWorker.title,
      rows: [row('Muster', muster), row('cloud-init', cloudInit)],
      targets: [
        { goal: `at most ${MAX_RATIO} times as long as cloud-init`, measured: ratio, isMet: ratio <= MAX_RATIO },
      ],
      notes: [
        'from create to first job; both install the same packages from a local mirror, and Muster also its agent',
      ],
    }
  },
}
