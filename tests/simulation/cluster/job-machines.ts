import { isSameJson } from '@muster/protocol/encoding/json.ts'
import { workersOf } from './invariants.ts'
import type { JobMachine } from './jobs.ts'
import type { Site } from './site.ts'

/** What the queue knows of all machines of a cloud. */
export interface JobMachinesOptions {
  /** Of each machine. */
  readonly slots: number
  /** Whether the queue reaches the cloud now. */
  readonly isReached: () => boolean
  readonly isBlackHole: () => boolean
}

/** @returns the workers of a cloud as machines of the queue; the same array as long as nothing changes there */
export function createJobMachines(site: Site, { slots, ...now }: JobMachinesOptions): () => readonly JobMachine[] {
  const { world } = site
  let known: { readonly key: number; readonly at: number; readonly machines: readonly JobMachine[] } | undefined
  return () => {
    const [isReached, isBlackHole] = [now.isReached(), now.isBlackHole()]
    const key = Number(isReached) + 2 * Number(isBlackHole)
    if (known?.key === key && known.at >= world.changedAt) return known.machines
    const machines = workersOf(site)
      .filter(({ name }) => (world.machineOf(name)?.goneAt ?? 0) > world.now)
      .map((record) => ({
        address: record.address ?? '',
        slots,
        takesJobs: record.phase === 'joined' && isReached && world.isMember(record),
        isBlackHole,
      }))
    known = { key, at: world.now, machines: known && isSameJson(known.machines, machines) ? known.machines : machines }
    return known.machines
  }
}
