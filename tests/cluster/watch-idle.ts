import { systemClock } from '@muster/runtime/time/clock.ts'
import { until } from '../until.ts'
import { startBatchCluster } from './batch-cluster.ts'
import { readBed } from './bed.ts'
import { idleDefinition } from './definition.ts'
import { type ClusterMachine, runIn, setQuota } from './machines.ts'

/*
 * `watch-idle.ts MINUTES`, in the control network of two clouds: deploys a Slurm cluster that gets no job, and prints an
 * `IdleMachine` for each of its machines, all as one line of JSON.
 */

/** A machine's resource usage while idle. */
export interface IdleMachine {
  readonly service: string
  readonly cloud: string
  /** All traffic at its network interface, including headers. */
  readonly receivedBytesPerSecond: number
  /** Percent of one core used by the agent and its child processes. */
  readonly cpuPercent: number
}

const WORKERS = { 'cloud-a': 20, 'cloud-b': 4 }
/** A head and a cache. */
const FIXED = 2
/** Members sync their records often at first, and reach the steady rate after three minutes. */
const SETTLE_MS = 3 * 60_000
const COUNTERS = `cat /sys/class/net/eth0/statistics/rx_bytes
cut -d' ' -f1,14-17 /proc/$(systemctl show --value --property=MainPID muster-agent)/stat`

const report = (line: string) => void process.stderr.write(`${line}\n`)
const bed = readBed()
for (const [cloud, workers] of Object.entries(WORKERS)) await setQuota(bed, cloud, workers + FIXED)
await using batch = await startBatchCluster(report)
await batch.publish('spring')
await batch.muster('up', batch.file('batch.yaml', idleDefinition(WORKERS)), '--yes', '--no-ssh')
await until('all workers in the queue', hasAllWorkers, { timeoutMs: 900_000, everyMs: 5000 })
report('all workers are in the queue; letting them settle')
await systemClock.sleep(SETTLE_MS)
const watches = []
for (const machine of await batch.machines()) watches.push(await watch(machine))
report(`watching for ${process.argv[2]} minutes`)
await systemClock.sleep(Number(process.argv[2]) * 60_000)
const machines = []
for (const end of watches) machines.push(await end())
process.stdout.write(`${JSON.stringify(machines)}\n`)
await batch.muster('down', 'batch', '--yes', '--delete-data')

async function hasAllWorkers(): Promise<true | undefined> {
  const idle = await batch.onHead('sinfo --noheader --Node --states=idle --format=%N | grep -v ^on-demand- | wc -l')
  return Number(idle) === Object.values(WORKERS).reduce((sum, count) => sum + count) || undefined
}

/** @returns a function that stops measuring */
async function watch(machine: ClusterMachine): Promise<() => Promise<IdleMachine>> {
  const before = await readCounters(machine)
  return async () => {
    const after = await readCounters(machine)
    if (after.pid !== before.pid) throw new Error(`the agent of ${machine.instance} has started again`)
    const seconds = (after.at - before.at) / 1000
    return {
      ...{ service: machine.service, cloud: machine.cloud },
      receivedBytesPerSecond: (after.bytes - before.bytes) / seconds,
      // A second has 100 ticks.
      cpuPercent: (after.ticks - before.ticks) / seconds,
    }
  }
}

async function readCounters(machine: ClusterMachine) {
  const [bytes = Number.NaN, pid, ...ticks] = (await runIn(bed, machine, COUNTERS)).trim().split(/\s+/).map(Number)
  return { at: systemClock.monotonic(), bytes, pid, ticks: ticks.reduce((sum, one) => sum + one) }
}
