import { printable } from '@muster/protocol/encoding/printable.ts'
import type { MoveAnswer } from '@muster/protocol/wire/assignments.ts'
import type { MoveMessage } from '../control/questions.ts'

const ANSWERS: Readonly<Record<MoveAnswer['state'], string>> = {
  accepted: 'Accepted: it takes jobs until others can take over',
  replacing: 'Accepted: its replacement is on its way',
  'no-room': 'Accepted, but no cloud in use has room for its replacement: it stays until others can take over',
  deferred: 'Deferred',
  refused: 'Refused',
}

/** What has become of the request of a worker that is not draining, as a sentence. */
export function moveAnswerWords(answer: MoveAnswer | undefined): string {
  if (answer === undefined) return 'Its cloud agent has not answered yet.'
  const why = answer.why === undefined ? '' : `: ${printable(answer.why)}`
  return `${ANSWERS[answer.state]}${why}.${answer.state === 'deferred' ? ' The request stands.' : ''}`
}

/** What `muster-agent move` prints. */
export function moveLines({ move, wasAsking, cluster, isDraining }: MoveMessage): readonly string[] {
  const draining = isDraining ? ['It is draining already, and this command does not change that.'] : []
  if (move === null) {
    const state = wasAsking === false ? 'There is no request to withdraw.' : 'This worker no longer asks to be moved.'
    return [state, ...draining]
  }
  const state = wasAsking === true ? 'This worker has already asked to be moved.' : 'This worker asks to be moved.'
  if (isDraining) return [state, ...draining]
  const owner = cluster === undefined ? '' : `, and so does "muster cluster events ${printable(cluster)}" for the owner`
  const next = move.answer?.state === 'refused' ? [] : [`"muster-agent status" shows what follows${owner}.`]
  return [state, moveAnswerWords(move.answer), ...next]
}
