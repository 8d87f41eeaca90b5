import { SWEEP_DEMAND_SECONDS } from '../sweep-demand.ts'

/**
 * Command that lists the comments of pending jobs. A sweep may have canceled its jobs since they were listed as pending,
 * and they must not count in full then.
 */
export const SLURM_SWEEPS = [
  ...['squeue', '--noheader', '--all', '--states=PENDING,CANCELLED'],
  '--Format=ArrayJobID:|,SubmitTime:|,Comment:17',
] as const

/** Parses the output of `SLURM_SWEEPS` into the demand of each sweep, by job ID. @param now - epoch milliseconds */
export function parseSweepDemands(text: string, now: number): ReadonlyMap<number, number> {
  return new Map(
    text
      .matchAll(/^(\d+)\|(\d{10})\|muster-run:([1-9]\d*) *$/gm)
      .filter(([, , submittedAt]) => now / 1000 < Number(submittedAt) + SWEEP_DEMAND_SECONDS)
      .map(([, job, , demand]) => [Number(job), Number(demand)] as const)
      .toArray()
      // The highest counts, because Slurm no longer updates the comment of a canceled job.
      .toSorted(([, left], [, right]) => left - right),
  )
}
