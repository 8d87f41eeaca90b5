import { loadavg } from 'node:os'
import { batchCloudsMissing, startBatchClouds } from '../cluster/batch-clouds.ts'
import type { IdleMachine } from '../cluster/watch-idle.ts'
import { outputOf } from '../program.ts'
import type { Benchmark, BenchResult, BenchRow } from './report.ts'
import { median } from './statistics.ts'

const FULL_RUNS = 10
const MINUTES = { full: 10, quick: 3 } as const
/** What an idle worker may have of its machine. */
const LIMITS = { receivedBytesPerSecond: 300, cpuPercent: 1 } as const

/** What workers need that wait for jobs, with all that a cluster has around them. */
export const idleWorkers: Benchmark = {
  name: 'idle-workers',
  title: 'A Slurm cluster without jobs on two real clouds, with its head and its cloud agents',
  missing: batchCloudsMissing,
  async run({ runs, minutes = runs < FULL_RUNS ? MINUTES.quick : MINUTES.full, report }) {
    const clouds = await startBatchClouds()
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
      goal: `in each cloud, the median worker needs ≤ ${LIMITS[key]} ${unit}`,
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
      `containers of a real LXD with the shipped agent; watched for ${minutes} minutes after 3 of rest`,
      "bytes are all that the network card receives, Slurm's too; CPU is that of the agent and of the programs that it runs",
      `load of the machine at the end: ${loadavg()[0]?.toFixed(1)}`,
    ],
  }
}

function rowOf(what: string, machines: readonly IdleMachine[]): BenchRow {
  const bytes = machines.map(({ receivedBytesPerSecond }) => receivedBytesPerSecond)
  const cpu = machines.map(({ cpuPercent }) => cpuPercent)
  const numbers = {
    machines: machines.length,
    ...{ 'bytes/s, median': median(bytes), 'bytes/s, most': Math.max(...bytes) },
    ...{ 'CPU %, median': median(cpu), 'CPU %, most': Math.max(...cpu) },
  }
  return { what, numbers }
}
