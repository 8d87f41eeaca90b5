import { describe, expect, test } from 'vitest'
import { nextPairState, type PairEvent, type PairState } from '../../src/pairing/pair-state.ts'
import { sampleClaim } from '../sample-claim.ts'

const HAPPY: readonly PairEvent[] = [
  { type: 'pin-entered' },
  { type: 'claimed', claim: sampleClaim },
  { type: 'confirmed' },
  { type: 'introduced', machineId: 'mch_1' },
]

function after(events: readonly PairEvent[]): PairState {
  return events.reduce(nextPairState, { step: 'pin' })
}

describe('a pairing on the page', () => {
  test('goes from the PIN to the machine', () => {
    const steps = HAPPY.map((_, index) => after(HAPPY.slice(0, index + 1)).step)
    expect(steps).toEqual(['claiming', 'machine', 'connecting', 'paired'])
  })

  test('never connects before the user has confirmed the machine', () => {
    const shown = after(HAPPY.slice(0, 2))
    expect(nextPairState(shown, { type: 'introduced', machineId: 'mch_1' })).toBe(shown)
  })

  test.each([1, 2, 3])('prompts for a PIN again when it fails after %i events', (count) => {
    const error = new Error('wrong')
    expect(after([...HAPPY.slice(0, count), { type: 'failed', error }])).toEqual({ step: 'pin', error })
  })

  test('keeps the paired machine, whatever events follow', () => {
    const paired = after(HAPPY)
    for (const event of [...HAPPY, { type: 'failed', error: 'late' }, { type: 'restarted' }] as const)
      expect(nextPairState(paired, event)).toBe(paired)
  })
})
