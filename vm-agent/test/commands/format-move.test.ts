import { expect, test } from 'vitest'
import { moveLines } from '../../src/commands/cluster/format-move.ts'
import type { MoveMessage } from '../../src/control/messages.ts'

const since = '2026-01-02T03:04:05.000Z'
const linesOf = (change: Partial<MoveMessage>) =>
  moveLines({ type: 'move', move: null, wasRequested: false, cluster: 'farm', isDraining: false, ...change })

test('a request is shown with its response and the cluster name', () => {
  expect(linesOf({ move: { since, status: { state: 'deferred', why: 'too many ask' } } })).toEqual([
    'Requested a move of this worker.',
    'Deferred: too many ask. The request remains pending.',
    'Run "muster-agent status" to follow its progress; the owner can use "muster cluster events farm".',
  ])
  expect(linesOf({ move: { since } })[1]).toBe('The cloud agent has not responded yet.')
  expect(linesOf({ move: { since, status: { state: 'refused', why: 'no\u001b' } } }).slice(1)).toEqual([
    'Refused: no\ufffd.',
  ])
})

test('withdrawing reports whether there was a request', () => {
  expect(linesOf({ wasRequested: true })).toEqual(['The move request was withdrawn.'])
  expect(linesOf({})).toEqual(['There is no request to withdraw.'])
})
