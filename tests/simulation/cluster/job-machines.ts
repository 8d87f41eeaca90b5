import { isSameJson } from '@muster/protocol/encoding/json.ts'
import { workersOf } from './invariants.ts'
import type { JobMachine } from './jobs.ts'
import type { Site } from './site.ts'

/** Properties shared by all of a cloud's machines in the queue. */
export interface JobMachinesOptions {
  /** Job slots per machine. */
  readonly slots: number
  /** Whether the queue can currently reach the cloud. */
  readonly isReached: () => boolean
  readonly isBlackHole: () => boolean
}

/** @returns a function that lists a cloud's workers as queue machines, reusing the array while nothing changes */
export function createJobMachines(site: Site, { slots, ...now }: JobMachinesOptions): () => readonly JobMachine[] {
  const { world } = site
  let known: { readonly key: number; readonly at: number; readonly machines: readonly JobMachine[] } | undefined
  return () => {
    const [isReached, isBlackHole] = [now.isReached(), now.isBlackHole()]
    const key = Number(isReached) + 2 * Number(isBlackHole)
    if (known?.key === key && known.at >= world.changedAt) return known.machines
    const machines = workersOf(site)
      .filter(
        ({ name }) => (world.machineOf(name)?.goneAt ?? 0) > world.now && world.machineOf(name)?.isPoweredOff !== true,
      )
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
