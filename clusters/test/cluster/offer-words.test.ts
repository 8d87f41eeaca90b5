import { expect, test } from 'vitest'
import { describeAllowance, describePrice, describeRoom, describeSize } from '../../src/planning/offer-words.ts'

test('room is told by what has a limit, and none is not taken for no room', () => {
  expect(describeRoom({ instances: 1, cpus: 40, memoryMiB: 98_304 })).toBe('1 machine, 40 CPUs, 96 GiB of memory')
  expect(describeRoom({ instances: 0 })).toBe('0 machines')
  expect(describeRoom({})).toBe('no known limit')
})

test('a size leaves out the disk that no flavor decides', () => {
  const flavor = { id: '1', name: 'small', cpus: 1, memoryMiB: 512, tags: [] }
  expect(describeSize(flavor)).toBe('1 CPU, 512 MiB')
  expect(describeSize({ ...flavor, memoryMiB: 1536, diskGiB: 20 })).toBe('1 CPU, 1.5 GiB, 20 GiB disk')
})

test('small prices keep the digits that matter', () => {
  expect(describePrice({ amount: 0.0116, currency: 'USD' })).toBe('0.0116 USD')
  expect(describePrice({ amount: 2.5, currency: 'EUR' })).toBe('2.50 EUR')
  expect(describePrice({ amount: 0, currency: 'EUR' })).toBe('0.00 EUR')
})

test('an allowance names only what is limited', () => {
  const moneyPerMonth = { amount: 200, currency: 'EUR' }
  expect(describeAllowance({ machines: 5, moneyPerMonth })).toBe('5 machines, 200.00 EUR a month')
  expect(describeAllowance({ cpus: 1, launchesPerMinute: 1 })).toBe('1 CPU, 1 new machine a minute')
  expect(describeAllowance({})).toBe('no limit of its own')
})
