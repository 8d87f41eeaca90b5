import type { Price } from '@muster/protocol/wire/clusters/clouds.ts'
import type { Field } from '@muster/runtime/config/config.ts'
import { money } from './setting-decoders.ts'

/** The `volume_price` setting: the price of a volume per GiB and month, in the driver's `currency`. */
export const volumePrice: Field<number | undefined> = { decode: money, default: undefined }

/** Returns the configured price of volumes per GiB and month. */
export function volumePriceOf(settings: {
  readonly volume_price: number | undefined
  readonly currency: string
}): Price | undefined {
  const { volume_price: amount, currency } = settings
  return amount === undefined ? undefined : { amount, currency }
}
