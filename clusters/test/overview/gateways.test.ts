import { expect, test } from 'vitest'
import { formatMonth, formatRate } from '../../src/overview/format-overview.ts'
import { type NamedGateway, withGatewayCosts } from '../../src/overview/gateways.ts'

test("gateways count toward this month's usage, in money or in core-hours", () => {
  const gateways = [
    { cpus: 2, cloud: { name: 'science', createdAt: '2026-02-01T20:00:00Z' } },
    { hourlyCost: { amount: 0.5, currency: 'EUR' }, cloud: { name: 'paid', createdAt: '2026-01-10T00:00:00Z' } },
  ] as unknown as NamedGateway[]
  const own = {
    now: { prices: [], unpriced: 4 },
    month: { money: [], seconds: 900, unpricedSeconds: 3600 },
    volumes: [],
  }
  const total = withGatewayCosts(own, gateways, Date.parse('2026-02-02T06:00:00Z'))
  expect([formatRate(total.now), formatMonth(total)]).toEqual(['0.50 EUR/h + 6 cores', '15.00 EUR + 21 core-hours'])
})
