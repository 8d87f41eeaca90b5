import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { describe, expect, test } from 'vitest'
import { createFairQueue } from '../../src/fairness/fair-queue.ts'

function rig(options: { readonly width: number; readonly maxWaiting: number }) {
  const clock = createVirtualClock()
  const turns = createFairQueue({ ...options, clock, maxWaitMs: 1000, refusal: () => new Error('too many') })
  const begun: string[] = []
  const ends: (() => void)[] = []
  const run = (groups: string) =>
    turns
      .run(groups.split(' '), async () => {
        begun.push(groups)
        const gate = Promise.withResolvers<void>()
        ends.push(gate.resolve)
        await gate.promise
      })
      .then(
        () => 'done',
        (error: Error) => error.message,
      )
  /** Finishes the oldest running task and lets the next one start. */
  const end = async () => {
    ends.shift()?.()
    await new Promise((resolve) => setImmediate(resolve))
  }
  return { clock, turns, begun, run, end }
}

describe('turns', () => {
  test('limit concurrency and run the rest in order', async () => {
    const { begun, run, end } = rig({ width: 2, maxWaiting: 9 })
    const all = ['a 1', 'a 2', 'a 3', 'a 4'].map(run)
    await end()
    expect(begun).toEqual(['a 1', 'a 2', 'a 3'])
    for (let count = 0; count < 3; count += 1) await end()
    expect(await Promise.all(all)).toEqual(['done', 'done', 'done', 'done'])
  })

  test('serve groups round-robin, however many wait in one', async () => {
    const { begun, run, end } = rig({ width: 1, maxWaiting: 9 })
    for (const groups of ['crowd 1', 'crowd 1', 'crowd 1', 'crowd 2', 'alone 1', 'alone 1']) void run(groups)
    for (let count = 0; count < 6; count += 1) await end()
    expect(begun).toEqual(['crowd 1', 'alone 1', 'crowd 2', 'alone 1', 'crowd 1', 'crowd 1'])
  })

  test('reject tasks when too many wait, starting with the largest group', async () => {
    const { turns, begun, run, end } = rig({ width: 1, maxWaiting: 2 })
    const [running, first, second, third] = ['crowd', 'crowd', 'crowd', 'crowd'].map(run)
    expect(await third).toBe('too many')
    const late = run('alone')
    expect(await first).toBe('too many')
    expect(turns.waiting).toBe(2)
    for (let count = 0; count < 3; count += 1) await end()
    expect(await Promise.all([running, second, late])).toEqual(['done', 'done', 'done'])
    expect(begun).toEqual(['crowd', 'alone', 'crowd'])
  })

  test('reject a task that has waited too long, and serve later ones', async () => {
    const { clock, run, end } = rig({ width: 1, maxWaiting: 9 })
    const [running, late] = [run('a'), run('a')]
    await clock.advance(1001)
    const next = run('a')
    await end()
    expect([await running, await late]).toEqual(['done', 'too many'])
    await end()
    expect(await next).toBe('done')
  })

  test('continue after a task fails', async () => {
    const { turns, run, end } = rig({ width: 1, maxWaiting: 2 })
    const failing = turns.run(['a'], () => Promise.reject(new Error('broken')))
    const next = run('a')
    await expect(failing).rejects.toThrow('broken')
    await end()
    expect(await next).toBe('done')
  })
})
