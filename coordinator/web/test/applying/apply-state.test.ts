import { describe, expect, test } from 'vitest'
import { type ApplyEvent, type ApplyState, nextApplyState } from '../../src/applying/apply-state.ts'

const CHOICE = { id: 'ctx_1', name: 'atlas', version: 3, text: '[amiconfig]' }
const PLAN = { type: 'planned', ticket: 'abc', changes: [], diagnostics: [] } as const
const REFUSAL = { type: 'refused', code: 'context-invalid', message: 'No.', diagnostics: [] } as const
const STEP = { type: 'progress', index: 0, total: 1, address: 'user:alice', phase: 'started' } as const
const RESULT = {
  type: 'finished',
  report: ['done'],
  summary: {
    finishedAt: '2026-01-01T00:00:00Z',
    outcome: 'applied',
    changes: 1,
    warnings: 0,
    notDone: 0,
    durationMs: 10,
  },
} as const

const HAPPY = [
  { type: 'proposed', choice: CHOICE },
  { type: 'responded', response: { ...PLAN, changes: [], diagnostics: [] } },
  { type: 'approved' },
  { type: 'progressed', step: STEP },
  { type: 'finished', result: { ...RESULT, report: [...RESULT.report] } },
] satisfies readonly ApplyEvent[]

function after(events: readonly ApplyEvent[]): ApplyState {
  return events.reduce(nextApplyState, { step: 'context' })
}

describe('applying a context to a machine on the page', () => {
  test('goes from selection to result', () => {
    const steps = HAPPY.map((_, index) => after(HAPPY.slice(0, index + 1)).step)
    expect(steps).toEqual(['planning', 'plan', 'applying', 'applying', 'finished'])
  })

  test('never applies before the user has seen the plan', () => {
    const planning = after(HAPPY.slice(0, 1))
    expect(nextApplyState(planning, { type: 'approved' })).toBe(planning)
  })

  test('returns to the selection with the reason when the machine refuses', () => {
    const response = { ...REFUSAL, diagnostics: [] }
    expect(after([...HAPPY.slice(0, 1), { type: 'responded', response }])).toEqual({
      step: 'context',
      refusal: response,
    })
  })

  test('prompts for missing values and plans again with them', () => {
    const states = [{ name: 'workers', source: 'missing' } as const]
    const response = { ...REFUSAL, code: 'parameters-missing', diagnostics: [], parameters: states }
    const prompted = after([...HAPPY.slice(0, 1), { type: 'responded', response }])
    expect(prompted).toEqual({ step: 'parameters', choice: CHOICE, states })
    const choice = { ...CHOICE, parameters: { workers: '4' } }
    const planning = nextApplyState(prompted, { type: 'proposed', choice })
    expect(planning).toEqual({ step: 'planning', choice, states })
    const unfit = { ...response, code: 'parameters-refused' }
    expect(nextApplyState(planning, { type: 'responded', response: unfit })).toMatchObject({ refusal: unfit })
  })

  test.each([1, 2, 3, 4])('reports a failure after %i events', (count) => {
    const error = new Error('silent')
    expect(after([...HAPPY.slice(0, count), { type: 'failed', error }])).toEqual({ step: 'stopped', error })
  })

  test('keeps the result when something fails later, and starts over on request', () => {
    const finished = after(HAPPY)
    expect(nextApplyState(finished, { type: 'failed', error: 'late' })).toBe(finished)
    expect(nextApplyState(finished, { type: 'restarted' })).toEqual({ step: 'context' })
  })
})
