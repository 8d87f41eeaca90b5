import { loadavg } from 'node:os'
import { startBatchClouds } from '../cluster/batch-clouds.ts'
import type { IdleMachine } from '../cluster/watch-idle.ts'
import { explainMissing } from '../needs/missing.ts'
import { outputOf } from '../program.ts'
import type { Benchmark, BenchResult, BenchRow } from './report.ts'
import { median } from './statistics.ts'

const FULL_RUNS = 10
const MINUTES = { full: 10, quick: 3 } as const
/** Resource limits for an idle worker. */
const LIMITS = { receivedBytesPerSecond: 300, cpuPercent: 1 } as const

/** Measures the resource use of idle workers in a complete cluster. */
export const idleWorkers: Benchmark = {
  name: 'idle-workers',
  title: 'An idle Slurm cluster on two real clouds, including its head and cloud agents',
  missing: () => explainMissing('lxd-clouds'),
  async run({ runs, minutes = runs < FULL_RUNS ? MINUTES.quick : MINUTES.full, report }) {
    const clouds = await startBatchClouds('baked')
    try {
      const watcher = clouds.startScript('watch-idle.ts', String(minutes))
      watcher.child.stderr?.on('data', (line: string) => report(`idle-workers: ${line.trimEnd()}`))
      return resultOf(JSON.parse(await outputOf(watcher)) as readonly IdleMachine[], minutes)
    } finally {
      await clouds.remove()
    }
  },
}

function resultOf(machines: readonly IdleMachine[], minutes: number): BenchResult {
  const kinds = Map.groupBy(machines, ({ service, cloud }) => `${service} in ${cloud}`)
  const byCloud = [...kinds.values()].filter(([first]) => first?.service === 'worker')
  const target = (key: keyof typeof LIMITS, unit: string) => {
    const measured = Math.max(...byCloud.map((workers) => median(workers.map((worker) => worker[key]))))
    return {
      goal: `in each cloud, the median worker uses ≤ ${LIMITS[key]} ${unit}`,
      measured,
      isMet: measured <= LIMITS[key],
    }
  }
  return {
    name: idleWorkers.name,
    title: idleWorkers.title,
    rows: Array.from(kinds, ([what, alike]) => rowOf(what, alike)),
    targets: [target('receivedBytesPerSecond', 'bytes/s'), target('cpuPercent', '% of a core')],
    notes: [
      `real LXD containers with the shipped agent; watched for ${minutes} minutes after settling for 3`,
      "bytes are all received traffic, including Slurm's; CPU covers the agent and the programs that it runs",
      `load average at the end: ${loadavg()[0]?.toFixed(1)}`,
    ],
  }
}

function rowOf(what: string, machines: readonly IdleMachine[]): BenchRow {
  const bytes = machines.map(({ receivedBytesPerSecond }) => receivedBytesPerSecond)
  const cpu = machines.map(({ cpuPercent }) => cpuPercent)
  const numbers = {
    machines: machines.length,
    ...{ 'bytes/s, median': median(bytes), 'bytes/s, max': Math.max(...bytes) },
    ...{ 'CPU %, median': median(cpu), 'CPU %, most': Math.max(...cpu) },
  }
  return { what, numbers }
}
