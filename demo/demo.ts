import type { DemoAccount } from './account.ts'
import type { DemoCli } from './cli.ts'
import type { DemoCluster } from './cluster/demo-cluster.ts'
import type { DemoCoordinator } from './coordinator.ts'
import type { RunningMachine } from './machine.ts'
import type { DemoSlurm } from './slurm/prepare.ts'

/** The parts of a demo that has started. */
export interface RunningDemo {
  /** A private folder that is removed with the demo. */
  readonly temporary: string
  readonly coordinator: DemoCoordinator
  readonly account: DemoAccount
  /** The machine to pair. */
  readonly machine: RunningMachine
  readonly cluster: DemoCluster
  readonly slurm: DemoSlurm
  readonly cli: DemoCli
  readonly write: (line: string) => void
  readonly signal: AbortSignal
}
