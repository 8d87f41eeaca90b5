import { noticeLines } from '@muster/contexts/market/notice-words.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { timeWords } from '@muster/protocol/format/time.ts'
import type { AssignmentRecord, MoveRequest } from '../assignment/assignment-state.ts'
import { assignmentWords } from '../assignment/assignment-words.ts'
import { moveAnswerWords } from './move-words.ts'

/** `assignment` of `status --json`; without text and secrets. */
export function assignmentFacts(record: AssignmentRecord | undefined) {
  if (record === undefined) return null
  const { cluster, assignment, outcome, move = null } = record
  const { text: _, ...context } = assignment.context ?? { text: '' }
  const { phase = null, summary = null } = outcome ?? {}
  const { isDraining } = assignment
  return { cluster, context: assignment.context === undefined ? null : context, phase, summary, isDraining, move }
}

/** What its cloud agent wants this machine to be, by labels; none for a machine without one. */
export function assignmentLines(record: AssignmentRecord | undefined): readonly (readonly [string, string])[] {
  const words = assignmentWords(record)
  if (words === undefined) return []
  const { context, notice, draining } = words
  return [
    ['assigned', context],
    ...noticeLines(notice),
    ...(record?.move === undefined ? [] : requestLines(record.move, record.assignment.isDraining)),
    ...(draining === undefined ? [] : [['draining', draining] as const]),
  ]
}

function requestLines(
  { since, reason, answer }: MoveRequest,
  isDraining: boolean,
): readonly (readonly [string, string])[] {
  const asked = ['move', `asked for at ${timeWords(since)}${reason ? `: ${printable(reason)}` : ''}`] as const
  return isDraining ? [asked] : [asked, ['', moveAnswerWords(answer)]]
}
