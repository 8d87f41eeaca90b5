import type { ScalingTargets } from '@muster/cloud-agent/scaling/scaling-targets.ts'
import type { ScaleResponse } from '@muster/protocol/wire/clusters/scaling.ts'
import type { Scenario, Tampering } from './scenario.ts'
import { SCENARIOS } from './scenarios.ts'

/** A protection that is taken out, and the scenario that must fail without it. */
export interface Mutation {
  readonly without: string
  /** Made anew for each run: some count. */
  readonly tampering: () => Tampering
  readonly scenario: Scenario
  /** Where the search begins; it only saves time. */
  readonly firstSeed?: number
}

export const MUTATIONS: readonly Mutation[] = [
  {
    without: 'the journal of an agent',
    tampering: () => ({ missing: 'journal' }),
    scenario: SCENARIOS.agentsDie,
  },
  {
    without: 'requests that can be repeated',
    tampering: () => ({ missing: 'lock' }),
    scenario: SCENARIOS.lostResponses,
  },
  {
    without: 'asking for a machine by its id before it counts as gone',
    tampering: () => ({ missing: 'by-id' }),
    scenario: SCENARIOS.lostResponses,
  },
  {
    without: 'tokens with which one machine joins for each place',
    tampering: () => ({ missing: 'token' }),
    scenario: SCENARIOS.lostResponses,
  },
  {
    without: 'waiting for the first list of the cloud',
    tampering: () => ({ missing: 'first-list' }),
    scenario: SCENARIOS.lostJournal,
    firstSeed: 2,
  },
  {
    without: 'agents that stop when another one has their key',
    tampering: () => ({ missing: 'duplicate-agent' }),
    scenario: SCENARIOS.duplicateAgents,
  },
  {
    without: 'the alarm of an agent that hears nobody',
    tampering: () => ({ missing: 'alarm' }),
    scenario: SCENARIOS.blindAgent,
  },
  {
    without: 'waiting for jobs before a machine leaves',
    tampering: () => ({ missing: 'drain' }),
    scenario: SCENARIOS.move,
  },
  {
    without: 'refusing words of the head that do not follow from the last answer',
    tampering: () => ({ changeExchange: acceptsStaleRequests() }),
    scenario: SCENARIOS.badWay,
  },
  {
    without: 'counting machines that were allowed and are not there yet',
    tampering: () => ({ changeExchange: changeResponses(onlyPresent) }),
    scenario: SCENARIOS.storm,
    firstSeed: 7,
  },
  {
    without: 'agents that know what other clouds may have',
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
    without: 'an age limit for the words of the head',
    tampering: () => ({ changeTargets: believesForever }),
    scenario: SCENARIOS.longPartition,
  },
]

type ChangeExchange = NonNullable<Tampering['changeExchange']>

function changeResponses(change: (handle: ScaleResponse) => ScaleResponse): ChangeExchange {
  return (_, handle) => (request) => change(handle(request))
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
