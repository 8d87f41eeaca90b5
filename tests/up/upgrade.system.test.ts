import { defineScenario } from '../scenario/scenario.ts'
import { CLUSTER_RIG } from './steps/cluster-rig.ts'

/* A cluster that the previous release has made is upgraded to the current sources. A job runs all the while. */
await defineScenario('upgrade', CLUSTER_RIG, [import.meta.resolve('./steps/upgrades.ts')])
