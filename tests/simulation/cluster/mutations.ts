import type { ScalingTargets } from '@muster/cloud-agent/scaling/scaling-targets.ts'
import type { ScaleResponse } from '@muster/protocol/wire/clusters/scaling.ts'
import type { Scenario, Tampering } from './scenario.ts'
import { SCENARIOS } from './scenarios.ts'

/** A disabled safeguard, and the scenario that must fail without it. */
export interface Mutation {
  readonly without: string
  /** Called for each run, because some tamperings keep counters. */
  readonly tampering: () => Tampering
  readonly scenario: Scenario
  /** The seed at which the search starts. This only saves time. */
  readonly firstSeed?: number
}

export const MUTATIONS: readonly Mutation[] = [
  {
    without: "the agent's journal",
    tampering: () => ({ missing: 'journal' }),
    scenario: SCENARIOS.agentsDie,
  },
  {
    without: 'idempotent create requests',
    tampering: () => ({ missing: 'lock' }),
    scenario: SCENARIOS.lostResponses,
  },
  {
    without: 'getting a machine by ID before it counts as gone',
    tampering: () => ({ missing: 'by-id' }),
    scenario: SCENARIOS.lostResponses,
  },
  {
    without: 'tokens that admit only one machine per record',
    tampering: () => ({ missing: 'token' }),
    scenario: SCENARIOS.lostResponses,
  },
  {
    without: "waiting for the cloud's first list",
    tampering: () => ({ missing: 'first-list' }),
    scenario: SCENARIOS.lostJournal,
    firstSeed: 2,
  },
  {
    without: 'duplicate agent detection',
    tampering: () => ({ missing: 'duplicate-agent' }),
    scenario: SCENARIOS.duplicateAgents,
  },
  {
    without: 'the alarm of an agent that reaches no members',
    tampering: () => ({ missing: 'alarm' }),
    scenario: SCENARIOS.blindAgent,
  },
  {
    without: 'draining a machine before it is deleted',
    tampering: () => ({ missing: 'drain' }),
    scenario: SCENARIOS.move,
  },
  {
    without: 'rejecting scale requests with a stale sequence number',
    tampering: () => ({ changeExchange: acceptsStaleRequests() }),
    scenario: SCENARIOS.badWay,
  },
  {
    without: 'counting machines that are allowed but do not exist yet',
    tampering: () => ({ changeExchange: changeResponses(onlyPresent) }),
    scenario: SCENARIOS.storm,
    firstSeed: 7,
  },
  {
    without: 'counting the workers that are leaving against the surge',
    tampering: () => ({ changeExchange: changeResponses(withoutReserved) }),
    scenario: SCENARIOS.randomChanges,
  },
  {
    without: 'agents that store the allowances of other clouds',
    tampering: () => ({ changeExchange: changeResponses(({ allowances: _, ...handle }) => handle) }),
    scenario: SCENARIOS.lateCloud,
  },
  {
    without: 'agents that remember which machines are gone',
    tampering: () => ({
      changeTargets: (targets) => ({
        ...targets,
        deletedMachineAddresses: { ...targets.deletedMachineAddresses, of: () => [] },
      }),
    }),
    scenario: SCENARIOS.lostTogether,
  },
  {
    without: "a maximum age for the head's targets",
    tampering: () => ({ changeTargets: believesForever }),
    scenario: SCENARIOS.longPartition,
  },
]

type ChangeExchange = NonNullable<Tampering['changeExchange']>

function changeResponses(change: (handle: ScaleResponse) => ScaleResponse): ChangeExchange {
  return (_, handle) => (request) => change(handle(request))
}

function withoutReserved(response: ScaleResponse): ScaleResponse {
  return { ...response, services: response.services.map(({ reserved: _, ...one }) => one) }
}

function onlyPresent(handle: ScaleResponse): ScaleResponse {
  const services = handle.services.map((one) => ({ ...one, allowed: one.live + one.provisioning + one.drained }))
  return { ...handle, services }
}

function acceptsStaleRequests(): ChangeExchange {
  const numbers = new Map<string, number>()
  return (agent, handle) => (request) => {
    const responded = handle({ ...request, number: numbers.get(agent) ?? 0 })
    numbers.set(agent, responded.number)
    return responded
  }
}

function believesForever(targets: ScalingTargets): ScalingTargets {
  return {
    ...targets,
    of(cluster) {
      const known = targets.of(cluster)
      return known && { ...known, at: Number.MAX_SAFE_INTEGER }
    },
  }
}
