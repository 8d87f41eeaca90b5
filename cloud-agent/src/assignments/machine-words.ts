import { decodeJson } from '@muster/protocol/encoding/json.ts'
import type { AssignmentRequest } from '@muster/protocol/wire/assignments.ts'
import { MachineReport } from '@muster/protocol/wire/deployments.ts'
import type { Journal } from '../journal/journal.ts'

/** What a machine has told of itself with its last question. */
export interface MachineWord {
  /** Epoch milliseconds; 0 for a word from before the agent started. */
  readonly at: number
  /** Undefined before it has a context. */
  readonly context: MachineReport['context']
  /** Of its last apply. */
  readonly summary: AssignmentRequest['summary'] | undefined
}

/** The last word of each machine, by the name of its place. What its context has come to outlives the agent. */
export interface MachineWords {
  of(place: string): MachineWord | undefined
  /** @returns whether its context has come to something else than before */
  note(place: string, word: MachineWord): boolean
  /** Forgets the machines that have no place any more. */
  keep(places: { readonly size: number; has(name: string): boolean }): void
}

const FACT = 'context '
const Context = MachineReport.properties.context

/** The words in the journal. */
export function openMachineWords(
  journal: Pick<Journal, 'factOf' | 'factNames' | 'saveFact' | 'removeFact'>,
): MachineWords {
  const words = new Map<string, MachineWord>()
  for (const name of journal.factNames(FACT)) {
    const context = decodeJson(Context, JSON.stringify(journal.factOf(name)))
    if (context !== undefined) words.set(name.slice(FACT.length), { at: 0, context, summary: undefined })
  }
  return {
    of: (place) => words.get(place),
    note(place, word) {
      const isNews = JSON.stringify(words.get(place)?.context) !== JSON.stringify(word.context)
      words.set(place, word)
      if (isNews) journal.saveFact(FACT + place, word.context)
      return isNews
    },
    keep(places) {
      if (words.size <= places.size) return
      for (const name of words.keys()) {
        if (places.has(name)) continue
        words.delete(name)
        journal.removeFact(FACT + name)
      }
    },
  }
}
