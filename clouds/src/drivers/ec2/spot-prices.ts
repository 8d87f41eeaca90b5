import type { SpotPrice } from '@aws-sdk/client-ec2'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { CloudError, type CloudErrorCode } from '../../cloud/cloud-error.ts'
import type { SendEc2Request } from './ec2-client.ts'
import { readTokenPages } from './read-pages.ts'

const PAGE_SIZE = 1000
/**
 * Errors that only mean that prices are unavailable: a missing permission, or an API without spot prices. Launches
 * still work.
 */
const NO_PRICES: ReadonlySet<CloudErrorCode> = new Set(['denied', 'invalid'])

/** Fetches the current hourly spot prices by flavor. Flavors without a price are omitted. */
export async function readSpotPrices(
  call: SendEc2Request,
  flavors: readonly string[],
  clock: Pick<Clock, 'now'>,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, number>> {
  if (flavors.length === 0) return new Map()
  const now = new Date(clock.now())
  const query = {
    InstanceTypes: [...flavors] as NonNullable<SpotPrice['InstanceType']>[],
    ProductDescriptions: ['Linux/UNIX'],
    // An empty time range returns the current prices without history.
    StartTime: now,
    EndTime: now,
    MaxResults: PAGE_SIZE,
  }
  try {
    const rows = await readTokenPages(async (NextToken) => {
      const request = { ...query, ...(NextToken === undefined ? {} : { NextToken }) }
      const page = await call((ec2, options) => ec2.describeSpotPriceHistory(request, options), signal)
      return { rows: decodeSpotPrices(page.SpotPriceHistory), next: page.NextToken || undefined }
    })
    return highestPrices(rows)
  } catch (error) {
    if (error instanceof CloudError && NO_PRICES.has(error.code)) return new Map()
    throw error
  }
}

interface ZonePrice {
  /** Flavor, zone and timestamp. The timestamp is included because a price may have just changed. */
  readonly id: string
  readonly flavor: string
  readonly amount: number
}

function decodeSpotPrices(prices: readonly SpotPrice[] = []): readonly ZonePrice[] {
  return prices.flatMap(({ InstanceType: flavor, AvailabilityZone, SpotPrice: price = '', Timestamp }) => {
    const amount = Number.parseFloat(price)
    if (flavor === undefined || !(amount >= 0)) return []
    return [{ id: `${flavor} ${AvailabilityZone} ${Timestamp?.getTime()}`, flavor, amount }]
  })
}

/** Takes the highest price across zones as an upper bound, because EC2 chooses the zone. */
function highestPrices(rows: readonly ZonePrice[]): ReadonlyMap<string, number> {
  const highest = new Map<string, number>()
  for (const { flavor, amount } of rows) highest.set(flavor, Math.max(amount, highest.get(flavor) ?? 0))
  return highest
}
