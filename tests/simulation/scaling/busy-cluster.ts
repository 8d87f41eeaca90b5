import { type InstanceRecord, isActive, mayExist } from '@muster/cloud-agent/lifecycle/instance-record.ts'
import type { MoveRequest } from '@muster/protocol/wire/clusters/assignments.ts'
import type { ClusterCloud, ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import { workersOf } from '../cluster/invariants.ts'
import { MINUTE, RELIABLE, SLOTS } from '../cluster/scenario.ts'
import { createSimulatedCluster, type SimulatedCluster } from '../cluster/simulated-cluster.ts'

export const WORKERS = 20
export const STEP_MS = 5_000

/** A simulated cluster at its maximum number of workers, whose clouds have prices and spot machines. */
export interface BusyCluster extends Disposable {
  readonly cluster: SimulatedCluster
  /** The minimum number of joined workers, and the maximum numbers of moving and existing workers, seen at any time. */
  readonly seen: { fewest: number; moving: number; maxCount: number }
  /** A cloud's active workers, including those still provisioning. */
  workersIn(cloud: string): readonly InstanceRecord[]
  /** Snapshots of the workers that drained because of a move. */
  readonly moved: ReadonlyMap<string, InstanceRecord>
  /** @param amounts - hourly prices by cloud name */
  setPrices(amounts: Record<string, number>): void
  desired(record: InstanceRecord, request: MoveRequest | undefined): void
  /** Evicts machines in two minutes. The agent receives the notices in its next step. */
  evict(cloud: string, records: readonly InstanceRecord[]): void
  run(ms: number): Promise<void>
}

/** @param jobs - number of jobs of 20 to 40 minutes each; by default, enough that some are always pending */
export async function startBusyCluster(
  more: Partial<ClusterService>,
  clouds: readonly ClusterCloud[],
  jobs = 5_000,
): Promise<BusyCluster> {
  const worker: ClusterService = { name: 'worker', kind: 'scalable', max: WORKERS, slotsPerVm: SLOTS, ...more }
  const definition: ClusterDefinition = {
    services: [{ name: 'head', kind: 'singleton', demand: { source: 'slurm' } }, worker],
    clouds: [...clouds],
  }
  const travel = { lost: 0, repeated: 0, late: 0 }
  const cluster = createSimulatedCluster({ seed: 1, definition, faults: RELIABLE, travel, surge: WORKERS / 10 })
  await cluster.run(10 * MINUTE)
  cluster.queue.submit(jobs, () => (20 + 20 * cluster.random.fraction()) * MINUTE)
  await cluster.run(10 * MINUTE)
  const seen = { fewest: Number.POSITIVE_INFINITY, moving: 0, maxCount: 0 }
  const moved = new Map<string, InstanceRecord>()
  const poll = () => {
    const all = cluster.sites.flatMap(workersOf)
    const moving = all.filter(({ phase, termination }) => phase === 'draining' && termination?.reason === 'moved')
    for (const record of moving) moved.set(record.name, record)
    seen.fewest = Math.min(seen.fewest, all.filter(({ phase }) => phase === 'joined').length)
    seen.moving = Math.max(seen.moving, moving.length)
    seen.maxCount = Math.max(
      seen.maxCount,
      all.filter((record) => mayExist(record) && record.phase !== 'deleting').length,
    )
  }
  return {
    ...{ cluster, seen, moved },
    workersIn: (cloud) => workersOf(cluster.site(cloud)).filter(isActive),
    setPrices(amounts) {
      for (const [cloud, amount] of Object.entries(amounts)) cluster.site(cloud).setPrice(amount)
    },
    desired: (record, request) => cluster.site(record.slot.cloud).requestMove(record, request),
    evict(cloud, records) {
      const { world } = cluster.site(cloud)
      for (const { name } of records) world.evictions.announce(name, world.now + 2 * MINUTE, true)
    },
    async run(ms) {
      for (let left = ms; left > 0; left -= STEP_MS) {
        await cluster.run(STEP_MS)
        poll()
      }
    },
    [Symbol.dispose]: cluster.stop,
  }
}
