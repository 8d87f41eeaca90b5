import type { Field, FieldDecoder } from '@muster/runtime/config/config.ts'
import { text } from '@muster/runtime/config/config.ts'
import { parseBaseUrl } from '@muster/runtime/http/base-url.ts'

/** An optional string. */
export const optionalText: Field<string | undefined> = { decode: text, default: undefined }

/** Decodes a comma-separated list of names or IDs. */
export const names: FieldDecoder<readonly string[]> = (value) => {
  const found = value.split(',').map((name) => name.trim())
  return found.includes('') ? { problem: 'must be a comma-separated list of names' } : { value: found }
}

/** Decodes an API URL. It must not contain credentials, which belong in a separate file. */
export const apiUrl: FieldDecoder<string> = (value) =>
  parseBaseUrl(value) !== undefined ? { value } : { problem: 'must be a URL such as https://cloud.example.org/api' }

/** Decodes an amount of money. */
export const money: FieldDecoder<number> = (value) =>
  /^\d{1,9}(\.\d{1,9})?$/.test(value) ? { value: Number(value) } : { problem: 'must be a number such as 0.0416' }

/** Flavor names, each with its hourly price if one is configured. */
export type FlavorPrices = ReadonlyMap<string, number | undefined>

/**
 * Splits an entry into name and price. Names may contain spaces, and a number after a lone dash is part of the name
 * (`Tier - 2`).
 */
const NAME_AND_PRICE = /^(.*?)(?:(?<!\s-|\s)\s+(\d+(?:\.\d+)?))?$/
const CURRENCY = String.raw`(?:\p{Sc}|EUR|USD|CHF|GBP)`
const NUMBER = String.raw`[-+−–]?\.?\d[\d.]*(?:e[-+]?\d+)?`
/**
 * Matches a malformed price at the end of a name: `-0.5`, `.5`, `1e-3` or `0.5 EUR`, but not `2x4`, `2.5GHz` or `- 2`.
 */
const BAD_PRICE = new RegExp(String.raw`\s(?!-\s+\d+$)(?<!\s-\s+)((?:-\s*)?${CURRENCY}?${NUMBER}\s*${CURRENCY}?)$`, 'u')
/** Matches a decimal comma. `small 0,5` would otherwise parse as a free flavor and a second flavor named `5`. */
const DECIMAL_COMMA = new RegExp(String.raw`\s(\d+,\d+)\s*${CURRENCY}?\s*(?:,|$)`, 'u')

/** Decodes flavors with optional hourly prices, such as `t3.medium 0.0416, m7i.large`. */
export const flavorPrices: FieldDecoder<FlavorPrices> = (value) => {
  const withComma = DECIMAL_COMMA.exec(value)?.[1]
  if (withComma !== undefined) return invalidPrice(withComma)
  const prices = new Map<string, number | undefined>()
  for (const entry of value.split(',')) {
    const [, name = '', price] = NAME_AND_PRICE.exec(entry.trim()) ?? []
    if (name === '')
      return { problem: 'must be a comma-separated list of flavors, such as "t3.medium 0.0416, m7i.large"' }
    // If a valid price follows, the name may end in anything.
    const badPrice = price === undefined ? BAD_PRICE.exec(name)?.[1] : undefined
    if (badPrice !== undefined) return invalidPrice(badPrice)
    prices.set(name, price === undefined ? undefined : Number(price))
  }
  return { value: prices }
}

function invalidPrice(price: string): { readonly problem: string } {
  return { problem: `has the invalid price "${price}"; use a number such as 0.0416, without sign or currency` }
}

/** Decodes an ISO 4217 currency code. */
export const currency: FieldDecoder<string> = (value) =>
  /^[A-Z]{3}$/.test(value) ? { value } : { problem: 'must be a three-letter currency code such as EUR' }
