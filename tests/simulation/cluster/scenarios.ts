import { AGENT_SCENARIOS } from './agent-scenarios.ts'
import { CHANGE_SCENARIOS } from './change-scenarios.ts'
import { CLOUD_SCENARIOS } from './cloud-scenarios.ts'
import { HEAD_SCENARIOS } from './head-scenarios.ts'
import { NETWORK_SCENARIOS } from './network-scenarios.ts'
import { year } from './year-scenario.ts'

/** All scenarios except `dayApart`, which is slow. */
export const SCENARIOS = {
  ...HEAD_SCENARIOS,
  ...CLOUD_SCENARIOS,
  ...AGENT_SCENARIOS,
  ...NETWORK_SCENARIOS,
  ...CHANGE_SCENARIOS,
  year,
} as const
