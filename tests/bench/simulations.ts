import { problemsOf } from '@muster/cloud-agent/simulator/chaos-run.ts'
import { dayApart } from '../simulation/cluster/network-scenarios.ts'
import { createRealMesh } from '../simulation/cluster/real-mesh.ts'
import type { Scenario, Variant } from '../simulation/cluster/scenario.ts'
import { SCENARIOS } from '../simulation/cluster/scenarios.ts'

/** A simulation that accepts any seed. */
export interface Simulation {
  /** A short name without spaces. */
  readonly name: string
  /** Label in the results table. */
  readonly title: string
  /** @returns a description of each problem found */
  run(seed: number): Promise<readonly string[]>
}

/** Simulations by benchmark name. */
export const SIMULATIONS = {
  lifecycle: [{ name: 'lifecycle', title: 'simulated clusters', run: async (seed) => problemsOf(seed) }],
  scenarios: simulationsOf(SCENARIOS),
  'day-apart': simulationsOf({ dayApart }),
  'mesh-scenarios': simulationsOf({ ...SCENARIOS, dayApart }, { createMesh: createRealMesh }),
} satisfies Record<string, readonly Simulation[]>

function simulationsOf(scenarios: Record<string, Scenario>, variant: Variant = {}): readonly Simulation[] {
  return Object.entries(scenarios).map(([name, scenario]) => {
    return { name, title: scenario.name, run: (seed) => scenario.run(seed, variant) }
  })
}
