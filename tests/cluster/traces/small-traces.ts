import { createSeededRandom } from '@muster/runtime/time/random.ts'
import type { Job } from '../../simulation/scaling/engine/simulated-cluster.ts'
import { TRACES } from '../../simulation/scaling/traces.ts'

/** Part of a trace that suits a cloud with seven workers. */
interface Part {
  readonly trace: string
  /** Sampling interval: one in this many jobs is used. */
  readonly every: number
  /** Only what was submitted by then, in hours. */
  readonly hours: number
}

const PARTS: readonly Part[] = [
  { trace: 'burst', every: 29, hours: 1 },
  { trace: 'trickle', every: 4, hours: 1.5 },
  { trace: 'short', every: 10, hours: 1 },
]
/** An hour of the trace takes a minute. */
const FASTER = 60
const SEED = 2601

/** Realistic jobs by trace name, fewer and shorter than in the simulations. */
export const SMALL_TRACES: ReadonlyMap<string, readonly Job[]> = new Map(
  PARTS.map(({ trace, every, hours }) => {
    const jobs = TRACES[trace]?.(createSeededRandom(SEED)) ?? []
    const taken = jobs.filter(({ submittedAt }, index) => index % every === 0 && submittedAt < hours * 3_600_000)
    return [trace, taken.map((job) => ({ ...job, submittedAt: job.submittedAt / FASTER, runMs: job.runMs / FASTER }))]
  }),
)
