import type { CloudProblem } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { MAX_MESSAGE_LENGTH } from '@muster/protocol/wire/common.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { CatalogProblem } from '../catalog/catalog-poller.ts'
import type { AgentState, Alarm } from '../lifecycle/agent-state.ts'

const MAX_PROBLEMS = 20

const ALARMS: Readonly<Record<Alarm['reason'], Pick<CloudProblem, 'message' | 'hint'>>> = {
  'many-missing': {
    message:
      "Many machines disappeared from the cloud's instance list at once. Launches and replacements are suspended until they reappear.",
    hint: "Check the cloud's dashboard. If the machines are really gone, the agent confirms that one by one and recovers on its own.",
  },
  'many-silent': {
    message: 'Many machines became unreachable at once. Launches and replacements are suspended until they reconnect.',
    hint: 'This host has probably lost its connection to them. Check its network and the port that machines connect to.',
  },
  'other-account': {
    message: 'The credentials belong to a different account than the machines. Launches and deletions are suspended.',
    hint: 'Restore the previous credentials. To use a different account, add it as a new cloud: muster cloud add.',
  },
  'other-agent': {
    message: 'Another agent is using the same key. Launches and the cleanup of surplus machines are suspended.',
    hint: 'The state folder was copied. Stop one of the agents and remove its state folder.',
  },
}

/** Lists the problems that block the agent (alarms, orphans, catalog errors and backoffs), oldest first. */
export function cloudProblems(
  state: Pick<AgentState, 'alarm' | 'backoffs' | 'managedClusterTags' | 'orphans'>,
  catalog: CatalogProblem | undefined,
): CloudProblem[] {
  const { alarm, backoffs } = state
  const problems = [
    ...(alarm === undefined ? [] : [{ code: alarm.reason, since: alarm.since, ...ALARMS[alarm.reason] }]),
    ...orphanProblems(state),
    ...(catalog === undefined ? [] : [catalog]),
    ...Array.from(backoffs, ([scope, { code, message, since }]) => ({
      code,
      since,
      hint: undefined,
      message: scope === 'cloud' || scope === 'quota' ? message : `${scope}: ${message}`,
    })),
  ]
  return problems
    .toSorted((left, right) => left.since - right.since)
    .slice(0, MAX_PROBLEMS)
    .map(
      ({ code, message, hint, since }): CloudProblem => ({
        code,
        message: message.slice(0, MAX_MESSAGE_LENGTH),
        ...(hint === undefined ? {} : { hint: hint.slice(0, MAX_MESSAGE_LENGTH) }),
        since: isoTime(since),
      }),
    )
}

function orphanProblems({
  managedClusterTags,
  orphans = new Map(),
}: Pick<AgentState, 'managedClusterTags' | 'orphans'>): readonly CatalogProblem[] {
  const left = [...orphans]
    .filter(([tag, { machines }]) => machines.length > 0 && !managedClusterTags.has(tag))
    .map(([, item]) => item)
  if (left.length === 0) return []
  const count = left.reduce((sum, { machines }) => sum + machines.length, 0)
  const subject = count === 1 ? '1 machine from a previous agent is' : `${count} machines from a previous agent are`
  return [
    {
      code: 'former-machines',
      since: Math.min(...left.map(({ since }) => since)),
      message: `${subject} still running and may incur costs: their clusters are not deployed to this agent.`,
      hint: 'Deploy those clusters again, or delete the machines in the cloud. "muster-cloud-agent instances" lists them.',
    },
  ]
}
