import { machineName } from '@muster/clusters/definition/slots.ts'
import type { AgentEvent } from '@muster/protocol/wire/cloud-agents.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { MachineWord } from '../assignments/machine-words.ts'
import type { PlaceChange } from '../places/ledger.ts'
import type { EndReason, Place } from '../places/place.ts'
import { endingWords } from './cluster-report.ts'

const AS_WISHED: ReadonlySet<EndReason> = new Set(['unwanted', 'replaced', 'moved', 'displaced', 'evicted'])

/** The event of a change, if people want to know of it. */
export function eventOfChange({ before, after }: PlaceChange, now: number): Omit<AgentEvent, 'number'> | undefined {
  const told = wordsOf(before, after)
  if (told === undefined) return undefined
  return { cluster: after.cluster, at: isoTime(now), machine: machineName(after.slot), ...told }
}

/** The event of what a machine tells of its context; undefined while it is being applied. */
export function eventOfWord(
  place: Place,
  { at, context, summary }: MachineWord,
): Omit<AgentEvent, 'number'> | undefined {
  if (context === undefined || context.state === 'applying') return undefined
  const name = `${context.name}@${context.version}`
  const isTrouble = context.state === 'failed'
  const text = isTrouble ? failureWords(name, summary) : `is configured by ${name}`
  return { cluster: place.cluster, at: isoTime(at), machine: machineName(place.slot), text, isTrouble }
}

function failureWords(name: string, summary: MachineWord['summary']): string {
  const { outcome, errorCode, failures = 0, notDone = 0 } = summary ?? {}
  if (outcome !== 'applied' && outcome !== 'unchanged') {
    return `could not apply ${name}${errorCode === undefined ? '' : ` (${errorCode})`}; it tries again`
  }
  const parts = [failures > 0 ? `${failures} failed` : '', notDone > 0 ? `${notDone} could not be done` : '']
  const what = parts.filter((part) => part !== '').join(', ')
  return `has applied ${name}, but not all of it: ${what}. The last lines of its console say what`
}

function maintenanceWords(before: Place, { maintenance }: Place): Pick<AgentEvent, 'text' | 'isTrouble'> | undefined {
  if (before.maintenance === maintenance) return undefined
  const text =
    maintenance === undefined
      ? 'takes work again'
      : maintenance === 'drained'
        ? 'is drained: nothing runs there, and it stays until it is resumed'
        : 'takes no new work: its owner has it drained'
  return { text, isTrouble: false }
}

function wordsOf(before: Place | undefined, after: Place): Pick<AgentEvent, 'text' | 'isTrouble'> | undefined {
  const { phase, ending } = after
  if (ending !== undefined && before?.ending === undefined) {
    const isTrouble = !AS_WISHED.has(ending.reason)
    return { text: `${phase === 'draining' ? 'is draining' : 'is being deleted'}: ${endingWords(ending)}`, isTrouble }
  }
  if (before?.phase === phase) return maintenanceWords(before, after)
  if (phase === 'asked' && before?.market === 'spot-first' && after.market === 'ordinary') {
    return { text: 'becomes an ordinary machine: the cloud has no spot machine now', isTrouble: false }
  }
  if (phase === 'joined' && before === undefined) {
    return { text: 'was found at the cloud, and belongs to the cluster again', isTrouble: false }
  }
  if (phase === 'booting') return { text: 'was created, and is starting', isTrouble: false }
  if (phase === 'joined') {
    if (before?.phase !== 'draining') return { text: 'has joined the cluster', isTrouble: false }
    const isKept = before.ending?.reason === 'evicted'
    const text = isKept ? 'goes on: its cloud does not take it back after all' : 'is wanted again, and goes on'
    return { text, isTrouble: false }
  }
  return phase === 'gone' && before?.phase === 'deleting' ? { text: 'is gone', isTrouble: false } : undefined
}
