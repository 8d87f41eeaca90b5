import { defineScenario } from '../scenario/scenario.ts'
import { CLUSTER_RIG } from './steps/cluster-rig.ts'

/* One cluster has a rough start, and loses its gateway and its owner's laptop. A job runs all the while. */
await defineScenario('maintenance', CLUSTER_RIG, [
  import.meta.resolve('./steps/first-start.ts'),
  import.meta.resolve('./steps/recovery.ts'),
  import.meta.resolve('./steps/theft.ts'),
  import.meta.resolve('./steps/renewals.ts'),
  import.meta.resolve('./steps/last-days.ts'),
])
