import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { createClusterAutoscaler } from './cluster-autoscaler.ts'
import { runSimulation, simulateCluster } from './engine/run-simulation.ts'
import type { Boots, SimulationOptions, SimulationResult } from './engine/simulated-cluster.ts'
import { TRACES } from './traces.ts'

const MAX = 100
const DEFINITION: ClusterDefinition = {
  services: [{ name: 'worker', kind: 'scalable', max: MAX, slotsPerVm: 4 }],
  clouds: [{ name: 'cern' }],
}
const WORKER = { name: 'worker', min: 0, max: MAX, slots: 4, idleMs: 300_000 }
const BOOTS: Boots = { medianMs: 240_000, spread: 0.4, lost: 0.05 }

/** A scaling policy's results, averaged over several seeds. */
export interface TraceFigures {
  /** Fraction of machine time spent without work. */
  readonly waste: number
  readonly waitSeconds: number
  /** Fraction of machines that never ran a job. */
  readonly neverUsed: number
  readonly started: number
}

/** A job trace, a boot time distribution, and the limits that Muster must stay within. */
export interface TraceCase {
  readonly name: string
  readonly trace: string
  readonly boots: Boots
  /** As in `TraceFigures`, but `wait` is relative to the baseline, and `started` to the machines that the jobs need. */
  readonly limits: Partial<Record<Measure, number>>
}

/** A metric that can have a limit. */
export type Measure = 'waste' | 'wait' | 'neverUsed' | 'started'

/** All cases that are compared. */
export const TRACE_CASES: readonly TraceCase[] = [
  { name: 'burst', trace: 'burst', boots: BOOTS, limits: { waste: 0.16, wait: 1.1, neverUsed: 0.01 } },
  { name: 'trickle', trace: 'trickle', boots: BOOTS, limits: { waste: 0.24, wait: 1.3 } },
  { name: 'on and off', trace: 'on and off', boots: BOOTS, limits: { waste: 0.49, wait: 1.1 } },
  { name: 'short', trace: 'short', boots: BOOTS, limits: { waste: 0.69, wait: 1.1 } },
  { name: 'few', trace: 'few', boots: BOOTS, limits: { waste: 0.35, wait: 1.1 } },
  // One boot in twenty exceeds the initial boot timeout of 15 minutes.
  {
    name: 'slow boots',
    trace: 'burst',
    boots: { ...BOOTS, medianMs: 700_000, spread: 0.15 },
    limits: { started: 1.04 },
  },
]

/** Runs the same jobs with Muster and with the Cluster Autoscaler's policy. */
export function compareOnTrace({ trace, boots, limits }: TraceCase, seeds: readonly number[]) {
  const jobsOf = (seed: number) => TRACES[trace]?.(createSeededRandom(seed)) ?? []
  const optionsOf = (seed: number): SimulationOptions => ({ boots, random: createSeededRandom(seed * 7 + 1).fraction })
  const ours = figuresOf(seeds.map((seed) => simulateCluster(DEFINITION, jobsOf(seed), optionsOf(seed))))
  const peer = figuresOf(
    seeds.map((seed) =>
      runSimulation([WORKER], jobsOf(seed), optionsOf(seed), createClusterAutoscaler(WORKER, 'cern')),
    ),
  )
  // A burst needs the maximum number of machines.
  const measured = { ...ours, wait: ours.waitSeconds / peer.waitSeconds, started: ours.started / MAX }
  const judged = (['waste', 'wait', 'neverUsed', 'started'] as const).flatMap((measure) => {
    const limit = limits[measure]
    return limit === undefined ? [] : [{ measure, limit, measured: measured[measure] }]
  })
  return { ours, peer, judged }
}

function figuresOf(results: readonly SimulationResult[]): TraceFigures {
  const mean = (of: (result: SimulationResult) => number) =>
    results.reduce((sum, result) => sum + of(result), 0) / results.length
  return {
    waste: mean(({ machineMs, busyMs }) => machineMs - busyMs) / mean(({ machineMs }) => machineMs),
    waitSeconds: mean(({ waits }) => waits.reduce((sum, wait) => sum + wait, 0) / waits.length / 1000),
    neverUsed: mean(({ neverUsed }) => neverUsed) / mean(({ started }) => started),
    started: mean(({ started }) => started),
  }
}
