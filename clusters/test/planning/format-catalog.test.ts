import { expect, test } from 'vitest'
import { formatPrice } from '../../src/costs/format-costs.ts'
import { formatAllowance, formatQuota, formatSize } from '../../src/planning/format-catalog.ts'

test('a quota lists only what is limited, and distinguishes unlimited from zero', () => {
  expect(formatQuota({ instances: 1, cpus: 40, memoryMiB: 98_304 })).toBe('1 machine, 40 CPUs, 96 GiB of memory')
  expect(formatQuota({ instances: 0 })).toBe('0 machines')
  expect(formatQuota({})).toBe('no known limit')
})

test('a size omits the disk when the flavor does not specify one', () => {
  const flavor = { id: '1', name: 'small', cpus: 1, memoryMiB: 512, tags: [] }
  expect(formatSize(flavor)).toBe('1 CPU, 512 MiB')
  expect(formatSize({ ...flavor, memoryMiB: 1536, diskGiB: 20 })).toBe('1 CPU, 1.5 GiB, 20 GiB disk')
})

test('small prices keep their significant digits', () => {
  expect(formatPrice({ amount: 0.0116, currency: 'USD' })).toBe('0.0116 USD')
  expect(formatPrice({ amount: 2.5, currency: 'EUR' })).toBe('2.50 EUR')
  expect(formatPrice({ amount: 0, currency: 'EUR' })).toBe('0.00 EUR')
})

test('an allowance lists only what is limited', () => {
  const moneyPerMonth = { amount: 200, currency: 'EUR' }
  expect(formatAllowance({ machines: 5, moneyPerMonth })).toBe('5 machines, 200.00 EUR a month')
  expect(formatAllowance({ cpus: 1, launchesPerMinute: 1 })).toBe('1 CPU, 1 new machine a minute')
  expect(formatAllowance({})).toBe('no limit of its own')
})
