import { defineScenario } from '../scenario/scenario.ts'
import { PAIRED_RIG } from './paired-rig.ts'

/* A machine that the previous release has paired and configured is upgraded, after its coordinator, to the current sources. */
await defineScenario('paired-upgrade', PAIRED_RIG, [import.meta.resolve('./upgrade-steps.ts')])
