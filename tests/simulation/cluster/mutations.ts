import type { ScalingTargets } from '@muster/cloud-agent/scaling/scaling-targets.ts'
import type { ScaleAnswer } from '@muster/protocol/wire/scaling.ts'
import { MORE_SCENARIOS } from './more-scenarios.ts'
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
    scenario: SCENARIOS.lostAnswers,
  },
  {
    without: 'asking for a machine by its id before it counts as gone',
    tampering: () => ({ missing: 'by-id' }),
    scenario: SCENARIOS.lostAnswers,
  },
  {
    without: 'tokens with which one machine joins for each place',
    tampering: () => ({ missing: 'token' }),
    scenario: SCENARIOS.lostAnswers,
  },
  {
    without: 'waiting for the first list of the cloud',
    tampering: () => ({ missing: 'first-list' }),
    scenario: MORE_SCENARIOS.lostJournal,
    firstSeed: 2,
  },
  {
    without: 'agents that stop when another one has their key',
    tampering: () => ({ missing: 'rival' }),
    scenario: SCENARIOS.rivalAgents,
  },
  {
    without: 'the alarm of an agent that hears nobody',
    tampering: () => ({ missing: 'alarm' }),
    scenario: SCENARIOS.blindAgent,
  },
  {
    without: 'waiting for jobs before a machine leaves',
    tampering: () => ({ missing: 'drain' }),
    scenario: MORE_SCENARIOS.move,
  },
  {
    without: 'refusing words of the head that do not follow from the last answer',
    tampering: () => ({ changeExchange: takesOldWords() }),
    scenario: SCENARIOS.badWay,
  },
  {
    without: 'counting machines that were allowed and are not there yet',
    tampering: () => ({ changeExchange: changeAnswers(onlyPresent) }),
    scenario: MORE_SCENARIOS.storm,
    firstSeed: 7,
  },
  {
    without: 'agents that know what other clouds may have',
    tampering: () => ({ changeExchange: changeAnswers(({ allowances: _, ...answer }) => answer) }),
    scenario: MORE_SCENARIOS.lateCloud,
  },
  {
    without: 'agents that remember which machines are gone',
    tampering: () => ({ changeTargets: (targets) => ({ ...targets, gone: { ...targets.gone, of: () => [] } }) }),
    scenario: MORE_SCENARIOS.lostTogether,
  },
  {
    without: 'an age limit for the words of the head',
    tampering: () => ({ changeTargets: believesForever }),
    scenario: SCENARIOS.longPartition,
  },
]

type ChangeExchange = NonNullable<Tampering['changeExchange']>

function changeAnswers(change: (answer: ScaleAnswer) => ScaleAnswer): ChangeExchange {
  return (_, answer) => (request) => change(answer(request))
}

function onlyPresent(answer: ScaleAnswer): ScaleAnswer {
  const services = answer.services.map((one) => ({ ...one, allowed: one.live + one.coming + one.drained }))
  return { ...answer, services }
}

function takesOldWords(): ChangeExchange {
  const numbers = new Map<string, number>()
  return (agent, answer) => (request) => {
    const answered = answer({ ...request, number: numbers.get(agent) ?? 0 })
    numbers.set(agent, answered.number)
    return answered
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
