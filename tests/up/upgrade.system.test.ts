import { defineScenario } from '../scenario/scenario.ts'
import { CLUSTER_RIG } from './steps/cluster-rig.ts'

/* A cluster that the previous release has made is upgraded to the current sources. Jobs run all the while. */
await defineScenario('upgrade', { ...CLUSTER_RIG, needs: ['lxd-clouds', 'workstations'] }, [
  import.meta.resolve('./steps/upgrades.ts'),
])
