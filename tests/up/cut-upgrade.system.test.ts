import { defineScenario } from '../scenario/scenario.ts'
import { CLUSTER_RIG } from './steps/cluster-rig.ts'

/* A cluster leaves the previous release only once, so the interrupted upgrade needs one of its own. */
await defineScenario('cut-upgrade', CLUSTER_RIG, [import.meta.resolve('./steps/cut-upgrade.ts')])
