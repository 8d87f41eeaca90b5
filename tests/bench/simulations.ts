import { problemsOf } from '@muster/cloud-agent/simulator/chaos-run.ts'
import { dayApart } from '../simulation/cluster/network-scenarios.ts'
import { createRealMesh } from '../simulation/cluster/real-mesh.ts'
import type { Scenario, Variant } from '../simulation/cluster/scenario.ts'
import { SCENARIOS } from '../simulation/cluster/scenarios.ts'

/** What can be run with any seed. */
export interface Simulation {
  /** Short and without blanks. */
  readonly name: string
  /** For the table. */
  readonly title: string
  /** @returns what went wrong, as sentences */
  run(seed: number): Promise<readonly string[]>
}

/** By name of the benchmark that runs them. */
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
