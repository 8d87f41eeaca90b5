import { createSeededRandom } from '@muster/runtime/time/random.ts'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { createBlockedFrames } from './blocked-frames.ts'
import { delaysOf, type LinkRule, netemOptions } from './link-rule.ts'

const STEADY: LinkRule = { delayMs: 100, jitterMs: 0, lossShare: 0, duplicateShare: 0, reorderShare: 0 }
const FRAMES = 10_000

const share = fc.double({ min: 0, max: 1, noNaN: true })
const rules: fc.Arbitrary<LinkRule> = fc
  .record({
    delayMs: fc.integer({ min: 0, max: 1_000 }),
    jitter: share,
    lossShare: share,
    duplicateShare: share,
    reorderShare: share,
  })
  .map(({ jitter, ...rule }) => ({ ...rule, jitterMs: rule.delayMs * jitter }))

/** Delays of many frames, one entry for each frame. */
function manyDelays(rule: LinkRule, seed = 1): readonly (readonly number[])[] {
  const random = createSeededRandom(seed)
  return Array.from({ length: FRAMES }, () => delaysOf(rule, random))
}

const shareOf = <T>(all: readonly T[], is: (one: T) => boolean) => all.filter(is).length / all.length

describe('a link rule', () => {
  test('delays each copy within the jitter or not at all, and makes two copies at most', async () => {
    await fc.assert(
      fc.property(rules, fc.integer(), (rule, seed) => {
        const delays = delaysOf(rule, createSeededRandom(seed))
        expect(delays.length).toBeLessThanOrEqual(2)
        for (const delay of delays) {
          const isWithin = Math.abs(delay - rule.delayMs) <= rule.jitterMs + 1e-9
          expect(isWithin || (delay === 0 && rule.reorderShare > 0)).toBe(true)
        }
      }),
    )
  })

  test('is deterministic for a given seed', () => {
    const rule = { delayMs: 150, jitterMs: 50, lossShare: 0.1, duplicateShare: 0.1, reorderShare: 0.1 }
    expect(manyDelays(rule, 7)).toEqual(manyDelays(rule, 7))
    expect(manyDelays(rule, 7)).not.toEqual(manyDelays(rule, 8))
  })

  test('drops, duplicates and reorders the configured fractions', () => {
    expect(shareOf(manyDelays({ ...STEADY, lossShare: 0.03 }), (copies) => copies.length === 0)).toBeCloseTo(0.03, 2)
    expect(shareOf(manyDelays({ ...STEADY, duplicateShare: 0.2 }), (copies) => copies.length === 2)).toBeCloseTo(0.2, 1)
    expect(shareOf(manyDelays({ ...STEADY, reorderShare: 0.3 }), ([delay]) => delay === 0)).toBeCloseTo(0.3, 1)
  })

  test('applies no faults that are not configured', () => {
    expect(manyDelays(STEADY).every((copies) => copies.length === 1 && copies[0] === 100)).toBe(true)
  })

  test('is formatted as netem options', () => {
    const rule = { delayMs: 150, jitterMs: 50, lossShare: 0.03, duplicateShare: 0.02, reorderShare: 0.05 }
    expect(netemOptions(rule)).toBe('delay 150ms 50ms loss 3% duplicate 2% reorder 5%')
    expect(netemOptions(STEADY)).toBe('delay 100ms 0ms')
  })
})

describe('delayed frames', () => {
  test('are released when due, in time order, with ties in arrival order', async () => {
    await fc.assert(
      fc.property(fc.array(fc.integer({ min: 0, max: 50 })), fc.integer({ min: 0, max: 50 }), (times, now) => {
        const blocked = createBlockedFrames<number>({ capacity: times.length + 1 })
        for (const [index, at] of times.entries()) blocked.block(index, at)
        const numbers = times.map((at, index) => ({ at, index })).sort((one, other) => one.at - other.at)
        const due = numbers.filter(({ at }) => at <= now).map(({ index }) => index)
        expect(blocked.takeDue(now)).toEqual(due)
        expect(blocked.nextAt()).toBe(numbers[due.length]?.at)
        expect(blocked.takeDue(now)).toEqual([])
      }),
    )
  })

  test('never exceed the capacity', () => {
    const blocked = createBlockedFrames<string>({ capacity: 2 })
    expect([blocked.block('one', 5), blocked.block('two', 1), blocked.block('three', 0)]).toEqual([true, true, false])
    expect(blocked.takeDue(10)).toEqual(['two', 'one'])
    expect(blocked.block('four', 11)).toBe(true)
  })
})
