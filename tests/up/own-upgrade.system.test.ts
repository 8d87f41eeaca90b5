import { defineScenario } from '../scenario/scenario.ts'
import { CLUSTER_RIG } from './steps/cluster-rig.ts'

/* A cluster of the previous release with an own machine behind NAT is upgraded, while a job runs on that machine. */
await defineScenario('own-upgrade', CLUSTER_RIG, [import.meta.resolve('./steps/own-upgrade.ts')])
