import { problemsOf } from '@muster/cloud-agent/simulator/troubled-cluster.ts'
import { LONG_SCENARIOS } from '../simulation/cluster/long-scenarios.ts'
import { createRealMesh } from '../simulation/cluster/real-mesh.ts'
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
  places: [{ name: 'places', title: 'simulated clusters', run: async (seed) => problemsOf(seed) }],
  scenarios: Object.entries(SCENARIOS).map(([name, scenario]) => {
    return { name, title: scenario.name, run: (seed) => scenario.run(seed) }
  }),
  'mesh-scenarios': Object.entries({ ...SCENARIOS, ...LONG_SCENARIOS }).map(([name, scenario]) => {
    return { name, title: scenario.name, run: (seed) => scenario.run(seed, { createMesh: createRealMesh }) }
  }),
} satisfies Record<string, readonly Simulation[]>
