import type { CondorJob, CondorMachine } from './htcondor-pool.ts'

/** What is remembered of the looks before. */
export interface RefusalMemory {
  /** Since when machines have had no job, by name. */
  readonly emptySince: ReadonlyMap<string, number>
  /** Jobs for which no machine was found although this one was empty, by the number of their cluster. */
  readonly suspects: ReadonlyMap<number, string>
  /** Jobs that none of the machines can run, with the time at which one more may be tried. */
  readonly unfit: ReadonlyMap<number, number>
}

export const NOTHING_REFUSED: RefusalMemory = { emptySince: new Map(), suspects: new Map(), unfit: new Map() }

/** A machine that comes for other jobs may have what was missing: its image or flavor was changed. */
const TRY_AGAIN_MS = 3_600_000
const NO_MATCH = /^no match/

/**
 * Finds the jobs that HTCondor gives to none of the machines, however empty they are: more of them would stand idle beside
 * those jobs, too. A job is believed to be one at the second look only. At the first, the machine may just have been given to
 * another job.
 */
export function nextRefusals(
  memory: RefusalMemory,
  look: { readonly jobs: readonly CondorJob[]; readonly machines: readonly CondorMachine[]; readonly now: number },
): RefusalMemory {
  const { jobs, machines, now } = look
  const empty = machines.filter(({ usedSlots }) => usedSlots === 0)
  const emptySince = new Map(empty.map(({ name }) => [name, memory.emptySince.get(name) ?? now]))
  const waiting = jobs.filter(({ isRunning }) => !isRunning)
  const suspects = new Map<number, string>()
  const unfit = new Map<number, number>()
  for (const own of Map.groupBy(waiting, ({ kind }) => kind).values()) {
    // HTCondor notes it at one of the jobs that are alike.
    const refusedAt = Math.max(...own.map((job) => (NO_MATCH.test(job.refusal) ? job.refusedAt : 0)))
    const { slots = 0, memoryMiB = 0 } = own[0] ?? {}
    // One that is too small says nothing about larger ones.
    const witness = empty.find(
      (one) => one.slots >= slots && one.memoryMiB >= memoryMiB && refusedAt > (emptySince.get(one.name) ?? now),
    )?.name
    for (const { cluster } of own) {
      const until = memory.unfit.get(cluster) ?? 0
      const isConfirmed = witness !== undefined && memory.suspects.get(cluster) === witness
      if (isConfirmed || until > now) unfit.set(cluster, isConfirmed ? now + TRY_AGAIN_MS : until)
      if (witness !== undefined) suspects.set(cluster, witness)
    }
  }
  return { emptySince, suspects, unfit }
}
