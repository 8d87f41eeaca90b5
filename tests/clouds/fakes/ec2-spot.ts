import type { Parameters } from './ec2-parameters.ts'

/** An hour in the dearest of two zones. */
export const EC2_SPOT_PRICE = 0.0071

/** Why the played EC2 does not take a request for a spot machine. */
export interface SpotRefusal {
  readonly code: string
  readonly message: string
  readonly status: number
}

/** The spot machines of the played EC2. */
export class Ec2Spot {
  readonly #interrupted = new Set<string>()
  #hasCapacity = true

  /** Whether further machines can be had. */
  setQuota(hasCapacity: boolean): void {
    this.#hasCapacity = hasCapacity
  }

  /** Takes a machine back, as EC2 does after its notice. */
  interrupt(id: string): void {
    this.#interrupted.add(id)
  }

  isInterrupted(id: string): boolean {
    return this.#interrupted.has(id)
  }

  /** What is wrong with a request, or with the moment; undefined for ordinary machines too. */
  refusalOf(parameters: Parameters): SpotRefusal | undefined {
    const market = parameters.get('InstanceMarketOptions.MarketType')
    const option = (name: string) => parameters.get(`InstanceMarketOptions.SpotOptions.${name}`)
    if (market === undefined) return undefined
    const refuse = (code: string, message: string, status = 400) => ({ code, message, status })
    if (market !== 'spot') return refuse('InvalidParameterValue', `Invalid value '${market}' for MarketType.`)
    const isPersistent = option('SpotInstanceType') === 'persistent'
    if (isPersistent && (option('InstanceInterruptionBehavior') ?? 'terminate') === 'terminate') {
      return refuse(
        'InvalidParameterCombination',
        'Persistent requests need the interruption behavior stop or hibernate',
      )
    }
    if (Number(option('MaxPrice') ?? Infinity) < EC2_SPOT_PRICE) {
      return refuse('SpotMaxPriceTooLow', 'Your Spot request price is lower than the minimum fulfillment price')
    }
    if (this.#hasCapacity) return undefined
    const message = 'There is no Spot capacity available that matches your request.'
    return refuse('InsufficientInstanceCapacity', message, 500)
  }
}

/** The answer to `DescribeSpotPriceHistory`, with two zones. */
export function spotPrices(parameters: Parameters, type: string): object {
  const prices = parameters.list('InstanceType').includes(type) ? [0.0063, EC2_SPOT_PRICE] : []
  const timestamp = parameters.get('StartTime') ?? '2026-01-01T00:00:00.000Z'
  const common = { instanceType: type, productDescription: parameters.list('ProductDescription')[0], timestamp }
  const spotPriceHistorySet = prices.map((price, zone) => ({
    ...{ ...common, spotPrice: price.toFixed(6) },
    availabilityZone: `eu-west-1${'ab'[zone]}`,
  }))
  return { spotPriceHistorySet, nextToken: '' }
}
