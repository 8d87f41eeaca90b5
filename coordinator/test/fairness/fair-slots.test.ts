import { describe, expect, test } from 'vitest'
import { createFairSlots, type FairSlots, type SlotRequest } from '../../src/fairness/fair-slots.ts'

/** Acquires slots and records who was evicted. */
function caller(slots: FairSlots) {
  const left: string[] = []
  return {
    left,
    take(groups: string, input: Partial<SlotRequest> = {}) {
      return slots.take({ groups: groups.split(' '), evict: () => left.push(groups), ...input })
    },
  }
}

describe('places', () => {
  test('can all go to one group while there is no contention, and are released only once', () => {
    const slots = createFairSlots({ capacity: 3 })
    const { take } = caller(slots)
    const leave = take('a')
    take('a')
    take('a')
    expect(take('a')).toBeUndefined()
    leave?.()
    leave?.()
    expect(slots.taken).toBe(2)
    expect(take('a')).toBeDefined()
  })

  test('move from the largest group to smaller ones until all are equal', () => {
    const slots = createFairSlots({ capacity: 6 })
    const { take, left } = caller(slots)
    for (let count = 0; count < 6; count += 1) take('crowd')
    const got = Array.from({ length: 5 }, () => take('late') !== undefined)
    expect(got).toEqual([true, true, true, false, false])
    expect(left).toEqual(['crowd', 'crowd', 'crowd'])
    expect(take('third')).toBeDefined()
    expect(slots.taken).toBe(6)
  })

  test('are shared within a group in the same way', () => {
    const { take, left } = caller(createFairSlots({ capacity: 8 }))
    for (let count = 0; count < 6; count += 1) take('net greedy')
    take('net modest')
    take('other host')
    expect(take('net newcomer')).toBeDefined()
    expect(left).toEqual(['net greedy'])
  })

  test('are kept by many groups with one each, but a previously authenticated caller still gets one', () => {
    const { take, left } = caller(createFairSlots({ capacity: 4 }))
    for (const network of ['a', 'b', 'c', 'd']) take(`new ${network}`)
    expect(take('new e')).toBeUndefined()
    expect([take('known a'), take('known b')].every((leave) => leave !== undefined)).toBe(true)
    expect(take('known c')).toBeUndefined()
    expect(left).toEqual(['new a', 'new b'])
  })

  test('have sizes: a small request evicts one slot of a big holder, and one that cannot fit changes nothing', () => {
    const slots = createFairSlots({ capacity: 100 })
    const { take, left } = caller(slots)
    for (let count = 0; count < 4; count += 1) take('big', { size: 25 })
    expect(take('late', { size: 101 })).toBeUndefined()
    expect(take('late', { size: 60 })).toBeUndefined()
    expect([left, slots.taken]).toEqual([[], 100])
    expect(take('late', { size: 30 })).toBeDefined()
    expect([left, slots.taken]).toEqual([['big', 'big'], 80])
  })

  test('are limited per name, regardless of origin', () => {
    const { take } = caller(createFairSlots({ capacity: 10 }))
    const budgets = [{ name: 'alice', max: 2 }]
    const leave = take('a', { budgets })
    expect(take('b', { budgets })).toBeDefined()
    expect(take('c', { budgets })).toBeUndefined()
    leave?.()
    expect(take('c', { budgets })).toBeDefined()
  })

  test('are evicted least-used first, and idle ones go to anyone', () => {
    const { take } = caller(createFairSlots({ capacity: 3, minRate: 10 }))
    const left: number[] = []
    const paces = [50, 20, 30]
    for (const index of paces.keys()) {
      take('same', { rate: () => paces[index] ?? 0, evict: () => left.push(index) })
    }
    expect(take('same')).toBeUndefined()
    expect(take('other')).toBeDefined()
    expect(left).toEqual([1])
    paces[2] = 9
    expect(take('same')).toBeDefined()
    expect(left).toEqual([1, 2])
  })
})
