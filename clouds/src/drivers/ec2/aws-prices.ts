import type { Price } from '@muster/protocol/wire/clusters/clouds.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { type Static, type TSchema, Type } from 'typebox'
import { Value } from 'typebox/value'
import type { SettingProblem } from '../../cloud/cloud.ts'
import { CloudError } from '../../cloud/cloud-error.ts'
import { cachePublishedImages } from '../../cloud/published-images.ts'
import type { AwsServices } from './aws-services.ts'
import { AWS_CURRENCY } from './decode.ts'
import type { Ec2Settings } from './ec2-settings.ts'
import { readTokenPages } from './read-pages.ts'

/** AWS's list prices for one region. A price that cannot be read is left out, because launches work without it. */
export interface AwsPrices {
  /** Hourly on-demand prices by instance type. @throws {CloudError} throttled */
  instances(signal: AbortSignal): Promise<ReadonlyMap<string, number>>
  /** The price of the configured volume type per GiB and month. */
  volume(signal: AbortSignal): Promise<Price | undefined>
  /** A warning if the last call of `instances` could not read the prices. */
  problems(): readonly SettingProblem[]
}

/** Selects plain Linux on shared hardware, of the dozens of products for each instance type. */
const LINUX_ON_DEMAND = {
  operatingSystem: 'Linux',
  tenancy: 'Shared',
  preInstalledSw: 'NA',
  capacitystatus: 'Used',
  marketoption: 'OnDemand',
  operation: 'RunInstances',
}
/** The largest page that `GetProducts` returns. */
const PAGE_SIZE = 100

const Page = Type.Object({
  PriceList: Type.Array(Type.String()),
  NextToken: Type.Optional(Type.Union([Type.String(), Type.Null()])),
})
const Dimension = Type.Object({ pricePerUnit: Type.Record(Type.String(), Type.String()) })
const Term = Type.Object({ priceDimensions: Type.Record(Type.String(), Dimension) })
const Product = Type.Object({
  product: Type.Object({ sku: Type.String(), attributes: Type.Object({ instanceType: Type.Optional(Type.String()) }) }),
  terms: Type.Object({ OnDemand: Type.Optional(Type.Record(Type.String(), Term)) }),
})

/** Creates a cached view of the Price List API. */
export function createAwsPrices(services: AwsServices, settings: Ec2Settings, clock: Pick<Clock, 'now'>): AwsPrices {
  const { region: regionCode, currency, flavors, volume_type: volumeApiName } = settings
  const cache = (isNeeded: boolean, attributes: Readonly<Record<string, string>>) =>
    cachePublishedImages(
      async (signal) =>
        isNeeded && currency === AWS_CURRENCY
          ? await readProducts(services, { regionCode, ...attributes }, signal)
          : [],
      clock,
    )
  const instances = cache(flavors === undefined || [...flavors.values()].includes(undefined), LINUX_ON_DEMAND)
  const volumes = cache(true, { productFamily: 'Storage', volumeApiName })
  return {
    async instances(signal) {
      const products = await instances.list(signal)
      if (products.length === 0 && instances.error()?.code === 'throttled') {
        // The caller retries. A plan without prices would pin other flavors than the cheapest.
        instances.expire()
        throw instances.error()
      }
      return new Map(products.flatMap(({ type, amount }) => (amount > 0 ? [[type, amount]] : [])))
    },
    async volume(signal) {
      const found = (await volumes.list(signal)).find(({ amount }) => amount > 0)
      return found && { amount: found.amount, currency }
    },
    problems() {
      const error = instances.error()
      if (error === undefined) return []
      const hint = 'Allow pricing:GetProducts, or set hourly prices in "flavors".'
      return [{ isWarning: true, setting: 'flavors', message: `Prices are unknown: ${error.message}`, hint }]
    },
  }
}

function readProducts(services: AwsServices, attributes: Readonly<Record<string, string>>, signal: AbortSignal) {
  const Filters = Object.entries(attributes).map(([Field, value]) => ({ Type: 'TERM_MATCH', Field, Value: value }))
  return readTokenPages(async (NextToken) => {
    const input = { ServiceCode: 'AmazonEC2', Filters, MaxResults: PAGE_SIZE, NextToken }
    const page = decode(Page, await services.json('pricing:GetProducts', input, signal))
    const rows = page.PriceList.map((text) => {
      const { product, terms } = decode(Product, text)
      const dimensions = Object.values(terms.OnDemand ?? {}).flatMap((term) => Object.values(term.priceDimensions))
      const amount = Number(dimensions[0]?.pricePerUnit[AWS_CURRENCY])
      return { id: product.sku, type: product.attributes.instanceType ?? '', amount }
    })
    return { rows, next: page.NextToken || undefined }
  })
}

function decode<T extends TSchema>(schema: T, text: string): Static<T> {
  let cause: unknown
  try {
    const value: unknown = JSON.parse(text)
    if (Value.Check(schema, value)) return value as Static<T>
  } catch (error) {
    cause = error
  }
  throw new CloudError('unavailable', 'AWS returned a malformed price list', { cause })
}
