import { moveLines } from '@muster/vm-agent/commands/move-words.ts'
import type { MoveMessage } from '@muster/vm-agent/control/questions.ts'
import { expect, test } from 'vitest'

const since = '2026-01-02T03:04:05.000Z'
const linesOf = (change: Partial<MoveMessage>) =>
  moveLines({ type: 'move', move: null, wasAsking: false, cluster: 'farm', isDraining: false, ...change })

test('a request is shown with its answer, and with the name of the cluster', () => {
  expect(linesOf({ move: { since, answer: { state: 'deferred', why: 'too many ask' } } })).toEqual([
    'This worker asks to be moved.',
    'Deferred: too many ask. The request stands.',
    '"muster-agent status" shows what follows, and so does "muster cluster events farm" for the owner.',
  ])
  expect(linesOf({ move: { since } })[1]).toBe('Its cloud agent has not answered yet.')
  expect(linesOf({ move: { since, answer: { state: 'refused', why: 'no\u001b' } } }).slice(1)).toEqual([
    'Refused: no\ufffd.',
  ])
})

test('withdrawing says whether there was a request', () => {
  expect(linesOf({ wasAsking: true })).toEqual(['This worker no longer asks to be moved.'])
  expect(linesOf({})).toEqual(['There is no request to withdraw.'])
})
