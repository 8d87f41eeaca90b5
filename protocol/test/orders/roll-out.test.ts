import { expect, test } from 'vitest'
import { rollOut } from '../../src/orders/roll-out.ts'

const MACHINES = ['a', 'b', 'c', 'd', 'e', 'f', 'g']

test('one machine is changed first, and the others at the same time after its success', async () => {
  const begun: string[] = []
  const first = Promise.withResolvers<string>()
  const ended = rollOut(MACHINES, {
    change: (machine) => {
      begun.push(machine)
      return machine === 'a' ? first.promise : Promise.resolve('well')
    },
    isSuccess: (result) => result === 'well',
  })
  await Promise.resolve()
  expect(begun).toEqual(['a'])
  first.resolve('well')
  expect(await ended).toEqual(MACHINES.map((machine) => ({ machine, isDone: true, result: 'well' })))
  expect(begun).toEqual(MACHINES)
})

test.each(['badly', undefined])('the others are left unchanged when the first one ends %s', async (result) => {
  const begun: string[] = []
  const rolled = await rollOut(MACHINES, {
    change: async (machine) => {
      begun.push(machine)
      if (result === undefined) throw new Error('silent')
      return result
    },
    isSuccess: (end) => end === 'well',
  })
  expect(begun).toEqual(['a'])
  expect(rolled.slice(1)).toEqual(MACHINES.slice(1).map((machine) => ({ machine, isDone: false, error: undefined })))
})

test('a later failure on one machine does not stop the others', async () => {
  const rolled = await rollOut(MACHINES, {
    change: async (machine) => {
      if (machine === 'c') throw new Error('silent')
      return 'well'
    },
    isSuccess: () => true,
  })
  expect(rolled.filter(({ isDone }) => !isDone).map(({ machine }) => machine)).toEqual(['c'])
})
