import type { CloudTrouble } from '@muster/protocol/wire/cloud-agents.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Alarm, Ledger } from '../places/ledger.ts'
import type { OfferTrouble } from './offer-watch.ts'

const MAX_TROUBLE = 20
const MAX_WORDS = 1000

const ALARMS: Readonly<Record<Alarm['reason'], Pick<CloudTrouble, 'message' | 'hint'>>> = {
  'many-missing': {
    message:
      'Many machines are missing in the list of the cloud at once. Nothing is started or given up until they are back.',
    hint: 'Look at the pages of the cloud. If the machines are gone, the agent finds out by itself, one by one.',
  },
  'many-silent': {
    message: 'Many machines fell silent at once. Nothing is started or given up until they are heard again.',
    hint: 'This host is probably cut off from them: check its network, and the port that the machines connect to.',
  },
  'other-account': {
    message: 'The credentials belong to another account than the machines. Nothing is started or deleted.',
    hint: 'Put the former credentials back. For another account, use another cloud: muster cloud add.',
  },
  'other-agent': {
    message: 'Another agent uses the same key. Nothing is started, and no machine is deleted that looks surplus.',
    hint: 'The state folder was copied. Stop one of the agents, and remove its state folder.',
  },
}

/** What keeps an agent from its work, the longest first. */
export function troubleOf(
  ledger: Pick<Ledger, 'alarm' | 'backoffs' | 'deployed' | 'former'>,
  offer: OfferTrouble | undefined,
): CloudTrouble[] {
  const { alarm, backoffs } = ledger
  const found = [
    ...(alarm === undefined ? [] : [{ code: alarm.reason, since: alarm.since, ...ALARMS[alarm.reason] }]),
    ...formerTrouble(ledger),
    ...(offer === undefined ? [] : [offer]),
    ...Array.from(backoffs, ([scope, { code, words, since }]) => ({
      code,
      since,
      hint: undefined,
      message: scope === 'cloud' || scope === 'quota' ? words : `${scope}: ${words}`,
    })),
  ]
  return found
    .toSorted((left, right) => left.since - right.since)
    .slice(0, MAX_TROUBLE)
    .map(
      ({ code, message, hint, since }): CloudTrouble => ({
        code,
        message: message.slice(0, MAX_WORDS),
        ...(hint === undefined ? {} : { hint: hint.slice(0, MAX_WORDS) }),
        since: isoTime(since),
      }),
    )
}

function formerTrouble({ deployed, former = new Map() }: Pick<Ledger, 'deployed' | 'former'>): readonly OfferTrouble[] {
  const left = [...former]
    .filter(([tag, { machines }]) => machines.length > 0 && !deployed.has(tag))
    .map(([, one]) => one)
  if (left.length === 0) return []
  const count = left.reduce((sum, { machines }) => sum + machines.length, 0)
  const subject = count === 1 ? '1 machine of a former agent runs' : `${count} machines of a former agent run`
  return [
    {
      code: 'former-machines',
      since: Math.min(...left.map(({ since }) => since)),
      message: `${subject} on, and may cost money: this agent does not know their clusters.`,
      hint: 'Deploy those clusters again, or delete the machines at the cloud: "muster-cloud-agent instances" names them.',
    },
  ]
}
