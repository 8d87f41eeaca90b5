import type { CloudDayCosts } from '@muster/protocol/wire/clusters/costs.ts'
import { expect, test } from 'vitest'
import { costOverview, formatHours, formatMoney, formatPrice } from '../../src/costs/format-costs.ts'

const costs = (cloud: string, day: string, service: string, hours: number, currency?: string): CloudDayCosts => {
  const money = currency === undefined ? [] : [{ amount: hours / 10, currency }]
  const seconds = hours * 3600
  const part = { service, seconds, idleSeconds: 1800, unpricedSeconds: currency === undefined ? seconds : 0, money }
  return { cloud, day, services: [part] }
}

test('costs are summed by service, cloud and day, separately for each currency', () => {
  const { total, services, clouds, days } = costOverview([
    costs('cern', '2026-01-30', 'worker', 10, 'CHF'),
    costs('cern', '2026-01-31', 'head', 24, 'CHF'),
    costs('aws', '2026-01-31', 'worker', 5, 'USD'),
    costs('lab', '2026-01-31', 'worker', 2.5),
  ])
  const shown = (rows: typeof days) => rows.map((row) => [row.name, formatHours(row.seconds), formatMoney(row)])
  expect(shown(services)).toEqual([
    ['worker', '17.5 h', '1.00 CHF + 0.50 USD + 2.5 core-hours'],
    ['head', '24 h', '2.40 CHF'],
  ])
  expect(shown(clouds)).toEqual([
    ['cern', '34 h', '3.40 CHF'],
    ['aws', '5 h', '0.50 USD'],
    ['lab', '2.5 h', '2.5 core-hours'],
  ])
  expect(shown(days).map(([day, hours]) => [day, hours])).toEqual([
    ['2026-01-30', '10 h'],
    ['2026-01-31', '31.5 h'],
  ])
  expect(formatHours(total.idleSeconds)).toBe('2 h')
})

test.each([
  [0, '0.00'],
  [0.0416, '0.0416'],
  [0.125, '0.125'],
  [0.41, '0.41'],
  [0.5, '0.50'],
  [0.99999, '1.00'],
  [100, '100.00'],
])('the price %d is shown as %s', (amount, digits) => {
  expect(formatPrice({ amount, currency: 'EUR' })).toBe(`${digits} EUR`)
})
