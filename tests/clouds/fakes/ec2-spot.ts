import type { Parameters } from './ec2-parameters.ts'

/** Hourly price in the more expensive of two zones. */
export const EC2_SPOT_PRICE = 0.0071

/** The reason why the fake EC2 rejects a spot request. */
export interface SpotRefusal {
  readonly code: string
  readonly message: string
  readonly status: number
}

/** Spot instances of the fake EC2. */
export class Ec2Spot {
  readonly #interrupted = new Set<string>()
  #hasCapacity = true

  /** Sets whether spot capacity is available. */
  setQuota(hasCapacity: boolean): void {
    this.#hasCapacity = hasCapacity
  }

  /** Reclaims an instance, as EC2 does after an interruption notice. */
  interrupt(id: string): void {
    this.#interrupted.add(id)
  }

  isInterrupted(id: string): boolean {
    return this.#interrupted.has(id)
  }

  /**
   * Returns why a spot request is invalid or cannot be fulfilled now. Undefined for valid and for on-demand requests.
   */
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

/** The response to `DescribeSpotPriceHistory`, with two zones. */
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
