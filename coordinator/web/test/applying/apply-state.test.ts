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

describe('giving a machine a context on the page', () => {
  test('goes from the choice to the result', () => {
    const steps = HAPPY.map((_, index) => after(HAPPY.slice(0, index + 1)).step)
    expect(steps).toEqual(['planning', 'plan', 'applying', 'applying', 'finished'])
  })

  test('never applies before the person has seen the plan', () => {
    const planning = after(HAPPY.slice(0, 1))
    expect(nextApplyState(planning, { type: 'approved' })).toBe(planning)
  })

  test('goes back to the choice with the reason when the machine refuses', () => {
    const response = { ...REFUSAL, diagnostics: [] }
    expect(after([...HAPPY.slice(0, 1), { type: 'responded', response }])).toEqual({
      step: 'context',
      refusal: response,
    })
  })

  test('asks for the values that the machine lacks, and plans again with them', () => {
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

  test.each([1, 2, 3, 4])('says so when it fails after %i events', (count) => {
    const error = new Error('silent')
    expect(after([...HAPPY.slice(0, count), { type: 'failed', error }])).toEqual({ step: 'stopped', error })
  })

  test('keeps the result when something fails later, and begins anew when asked', () => {
    const finished = after(HAPPY)
    expect(nextApplyState(finished, { type: 'failed', error: 'late' })).toBe(finished)
    expect(nextApplyState(finished, { type: 'restarted' })).toEqual({ step: 'context' })
  })
})
