import { formatCount } from '@muster/protocol/format/count.ts'
import type { ClusterMachine } from '@muster/protocol/wire/clusters/cluster-status.ts'
import type { ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeployedCloud } from '@muster/protocol/wire/clusters/deployments.ts'
import type { MachineJobs, WorkerTest } from '@muster/protocol/wire/clusters/jobs.ts'
import type { MachineDetails } from '@muster/protocol/wire/clusters/machine-details.ts'
import type { MachineActivity } from '@muster/protocol/wire/clusters/overview.ts'
import type { State } from '@muster/protocol/wire/clusters/status.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { formatPrice } from '../costs/format-costs.ts'
import { findQueueService } from '../definition/scalable-services.ts'
import { formatSize } from '../planning/format-catalog.ts'
import { formatMachineJobs, isBusy } from '../queue/machine-jobs.ts'

/** The states in which a machine is known to be running. */
export const RESPONSIVE: readonly State[] = ['ready', 'degraded', 'draining']

/** The machine that should run the queue, if it is not running. Agents notice a silent queue only after two minutes. */
export function findUnresponsiveHead(
  services: readonly ClusterService[],
  machines: readonly ClusterMachine[],
): ClusterMachine | undefined {
  const name = findQueueService(services)?.name
  const heads = machines.filter(({ service }) => service === name)
  return heads.some(({ state }) => RESPONSIVE.includes(state)) ? undefined : heads[0]
}

/** Adds each worker's jobs and test from the current queue reports, and drops the last load of a machine that no longer runs. */
export function withCurrentWork(
  machines: readonly ClusterMachine[],
  services: readonly ClusterService[],
  clouds: readonly DeployedCloud[],
): ClusterMachine[] {
  const current =
    findUnresponsiveHead(services, machines) === undefined ? clouds.filter(({ isOnline }) => isOnline) : []
  const jobsByPlacement = new Map(current.flatMap(indexJobs))
  const tests = new Map(current.flatMap(indexTests))
  return machines.map((machine) => {
    const { service, cloud, slot, state } = machine
    const isRunning = RESPONSIVE.includes(state)
    const busy = jobsByPlacement.get(`${service} ${cloud}`)
    // The queue may still have jobs on a worker whose agent is silent.
    const running = isRunning || state === 'unreachable' ? busy?.get(slot) : undefined
    const jobs = running ?? (busy !== undefined && state === 'ready' ? { count: 0, ids: [] } : undefined)
    if (machine.details === undefined && jobs === undefined) return machine
    const { load, ...launched } = machine.details ?? {}
    const test = isRunning ? tests.get(`${service} ${cloud} ${slot}`) : undefined
    return {
      ...machine,
      details: { ...launched, ...withoutUndefined({ jobs, test, load: isRunning ? load : undefined }) },
    }
  })
}

/** The jobs of a cloud's busy workers, by `SERVICE CLOUD` and slot. */
function indexJobs({ name, queue }: DeployedCloud): (readonly [string, ReadonlyMap<number, MachineJobs>])[] {
  if (queue === undefined || queue.staleSince !== undefined) return []
  return queue.workers.map(({ service, busy, jobs = [] }) => {
    const listed = new Map(jobs.map(({ slot, ...rest }) => [slot, rest]))
    return [`${service} ${name}`, new Map(busy.map((slot) => [slot, listed.get(slot) ?? { ids: [] }]))]
  })
}

/** The tests of a cloud's workers, by `SERVICE CLOUD SLOT`. */
function indexTests({ name, queue }: DeployedCloud): (readonly [string, WorkerTest])[] {
  return (queue?.workers ?? []).flatMap(({ service, tests = [] }) =>
    tests.map(({ slot, ...test }) => [`${service} ${name} ${slot}`, test] as const),
  )
}

/** A machine's state, except that a ready worker is busy or idle while its queue reports. */
export function machineActivity(state: State, { jobs }: MachineDetails = {}): MachineActivity {
  if (state !== 'ready' || jobs === undefined) return state
  return isBusy(jobs) ? 'busy' : 'idle'
}

/** The rows that a cluster's page, a cloud's page and `muster machine show` have for a machine. Unknown values are undefined. */
export function formatMachineDetails(
  details: MachineDetails = {},
): readonly { readonly label: string; readonly value: string | undefined }[] {
  const { flavor, size, image, price, isSpot, jobs, test } = details
  return [
    { label: 'Jobs', value: jobs && formatMachineJobs(jobs) },
    { label: 'Test job', value: test?.problem === undefined ? test?.state : `${test.state}: ${test.problem}` },
    { label: 'Load', value: formatLoad(details) },
    { label: 'Flavor', value: flavor && (isSpot === true ? `${flavor} (spot)` : flavor) },
    { label: 'Size', value: size && formatSize(size) },
    { label: 'Image', value: image },
    { label: 'Price', value: price === undefined ? flavor && 'unknown' : `${formatPrice(price)} per hour` },
  ]
}

function formatLoad({ load, size }: MachineDetails): string | undefined {
  if (load === undefined) return undefined
  return `${load.toFixed(1)} ${size === undefined ? 'CPUs' : `of ${formatCount(size.cpus, 'CPU')}`} busy`
}
