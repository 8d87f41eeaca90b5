import { describe, expect, test } from 'vitest'
import { MUTATIONS } from './mutations.ts'

/** Simulations are slow on a busy machine. */
const PATIENCE = { timeout: 300_000 }

describe('disabling a mesh mechanism is detected', () => {
  test.each(MUTATIONS)('without $without', PATIENCE, ({ tampering, scenario }) => {
    expect(scenario(), 'with it').toEqual([])
    expect(scenario(tampering()), 'without it').not.toEqual([])
  })
})
