import type { Budget } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DayCosts } from '@muster/protocol/wire/clusters/costs.ts'
import { describe, expect, test } from 'vitest'
import {
  budgetForecast,
  budgetLevel,
  budgetMismatch,
  budgetUsed,
  firstDayOf,
  formatBudgetStatus,
} from '../../src/costs/budget.ts'
import { decodeClusterFile } from '../../src/definition/parse-definition.ts'

const NOW = Date.parse('2026-12-31T18:00:00Z')
const DAILY: Budget = { amount: 50, currency: 'EUR', per: 'day' }
const MONTHLY: Budget = { coreHours: 500, per: 'month' }
const day = (date: string, hours: number, currency = 'EUR'): DayCosts => ({
  day: date,
  services: [
    {
      ...{ service: 'worker', seconds: hours * 900, coreSeconds: hours * 3600, idleSeconds: 0, unpricedSeconds: 0 },
      money: [{ amount: hours / 10, currency }],
    },
  ],
})

test('a budget counts only the days in its period, in its own unit', () => {
  const days = [day('2026-11-30', 999), day('2026-12-01', 100), day('2026-12-31', 300), day('2026-12-31', 70, 'USD')]
  expect([firstDayOf(DAILY, NOW), firstDayOf(MONTHLY, NOW)]).toEqual(['2026-12-31', '2026-12-01'])
  expect([budgetUsed(DAILY, days, NOW), budgetUsed(MONTHLY, days, NOW)]).toEqual([30, 470])
})

test.each([
  [39, 'open', '39.00 EUR of 50.00 EUR a day used'],
  [40, 'near', '40.00 EUR of 50.00 EUR a day used; no workers are launched once it is spent'],
  [50, 'spent', "the cluster's budget of 50.00 EUR a day is spent; worker launches resume at 2027-01-01 00:00 UTC"],
])('with %d of 50 EUR used, the budget is %s', (used, level, text) => {
  expect([budgetLevel(DAILY, used), formatBudgetStatus(DAILY, used, NOW)]).toEqual([level, text])
})

test('the forecast shows how long a budget lasts', () => {
  const hourly = (amount: number) => [{ amount, currency: 'EUR' }]
  expect(budgetForecast(DAILY, { prices: hourly(2), cores: 4 })).toBe(
    '50.00 EUR a day, which is enough for these machines',
  )
  expect(budgetForecast(DAILY, { prices: hourly(10), cores: 4 })).toContain('use up in 5 h')
  expect(budgetForecast(DAILY, { prices: hourly(2), cores: 1 }, { prices: hourly(10), cores: 5 })).toBe(
    '50.00 EUR a day, which lasts 5 h at full size',
  )
  expect(budgetForecast(MONTHLY, { prices: [], cores: 10 })).toBe(
    '500 core-hours a month, which these machines use up in 50 h; after that, no workers are launched',
  )
})

test('a money budget requires prices in its currency, and a core-hour budget does not', () => {
  const dollars = { amount: 1, currency: 'USD' }
  expect(budgetMismatch(DAILY, dollars)).toContain('prices here are in USD')
  expect(budgetMismatch(DAILY, undefined)).toContain('no price is known here')
  expect([budgetMismatch(MONTHLY, dollars), budgetMismatch(undefined, dollars)]).toEqual([undefined, undefined])
})

describe('a budget in a definition', () => {
  const problemsOf = (budget: string) => {
    const text = `apiVersion: muster/v1
kind: Cluster
metadata: { name: farm }
services: [{ name: worker, type: scalable }]
clouds: [{ agent: here }]
budget: ${budget}
`
    return decodeClusterFile(text).diagnostics.map(
      ({ severity, span, message }) => `${span.start.line}:${span.start.column} ${severity} ${message}`,
    )
  }

  test.each(['{ amount: 50, currency: EUR, per: day }', '{ coreHours: 500, per: month }'])('accepts %s', (budget) => {
    expect(problemsOf(budget)).toEqual([])
  })

  test.each([
    ['{ amount: 50, per: day }', '6:9 error The currency of the budget is missing'],
    ['{ per: day }', '6:9 error The amount of the budget is missing'],
    ['{ amount: -1, currency: EUR, per: day }', '6:19 error amount must be >= 0'],
    ['{ amount: 5, currency: EUX, per: day }', '6:32 error "EUX" is not a valid currency'],
    [
      '{ amount: 5, currency: euro, per: day }',
      '6:32 error currency must be: a three-letter currency code, such as EUR',
    ],
    ['{ amount: 5, currency: EUR, coreHours: 4, per: day }', '6:9 error A budget is either money or core-hours'],
    ['{ amount: 5, currency: EUR, per: week }', '6:42 error per must be day or month'],
  ])('rejects %s, with line and column', (budget, problem) => {
    expect(problemsOf(budget)).toEqual([problem])
  })
})
