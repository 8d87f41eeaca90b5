import type { ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import { describe, expect, it } from 'vitest'
import { costCeiling, highestPrice } from '../../src/costs/cost-ceiling.ts'

const eur = (amount: number) => ({ amount, currency: 'EUR' })
const clouds = [{ name: 'cheap' }, { name: 'costly', max: 3 }, { name: 'disabled', max: 0 }]
const machines = [
  { service: 's', cloud: 'cheap', count: 1, price: eur(1) },
  { service: 's', cloud: 'costly', count: 0, price: eur(10) },
  { service: 's', cloud: 'disabled', count: 0, price: eur(100) },
]

describe('the cost ceiling', () => {
  it.each<[string, Omit<ClusterService, 'name'>, number]>([
    ['fills the most expensive cloud first, up to its limit', { kind: 'scalable', max: 5 }, 32],
    ['counts a singleton where it runs', { kind: 'singleton' }, 1],
    ['opens every enabled cloud', { kind: 'per-cloud', count: 2 }, 22],
  ])('%s', (_title, service, amount) => {
    const services = [{ name: 's', ...service }]
    expect(costCeiling({ services, clouds }, machines)).toEqual({ prices: [eur(amount)], unpriced: 0 })
  })

  it('does not take a cloud without prices for the cheaper one', () => {
    const services = [{ name: 's', kind: 'scalable', max: 5 } as const]
    const partlyPriced = machines.map((one) => (one.cloud === 'costly' ? { ...one, price: undefined } : one))
    expect(costCeiling({ services, clouds }, partlyPriced)).toEqual({ prices: [eur(5)], unpriced: 3 })
  })

  it('counts the largest machines first where there are no prices', () => {
    const sized = machines.map(({ price, ...one }) => ({ ...one, cpus: price.amount }))
    expect(costCeiling({ services: [{ name: 's', kind: 'scalable', max: 5 }], clouds }, sized)?.unpriced).toBe(32)
  })

  it('does not exist for workers without any limit', () => {
    const services: ClusterService[] = [
      { name: 'head', kind: 'singleton', demand: { source: 'slurm' } },
      { name: 's', kind: 'scalable' },
    ]
    expect(costCeiling({ services, clouds }, machines)).toBeUndefined()
    expect(costCeiling({ services, clouds }, machines.slice(1))?.prices).toEqual([eur(30)])
  })

  it('uses the most expensive fallback flavor', () => {
    expect(highestPrice({ price: eur(1) }, [{ price: eur(3) }, {}])).toEqual(eur(3))
    expect(highestPrice({}, [{ price: eur(3) }])).toBeUndefined()
  })
})
