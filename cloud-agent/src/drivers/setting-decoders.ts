import type { Field, FieldDecoder } from '@muster/runtime/config/config.ts'
import { text } from '@muster/runtime/config/config.ts'

/** A text that may be left out. */
export const optionalText: Field<string | undefined> = { decode: text, default: undefined }

/** Names or ids with commas between them. */
export const names: FieldDecoder<readonly string[]> = (value) => {
  const found = value.split(',').map((name) => name.trim())
  return found.includes('') ? { problem: 'must be names with commas between them' } : { value: found }
}

/** The address of a cloud's interface; without user and password, which belong in a file of their own. */
export const interfaceAddress: FieldDecoder<string> = (value) => {
  const url = URL.canParse(value) ? new URL(value) : undefined
  const isRight = url !== undefined && /^https?:$/.test(url.protocol) && url.username === '' && url.search === ''
  return isRight ? { value } : { problem: 'must be an address such as https://cloud.example.org/api' }
}

/** An amount of money. */
export const money: FieldDecoder<number> = (value) =>
  /^\d{1,9}(\.\d{1,9})?$/.test(value) ? { value: Number(value) } : { problem: 'must be a number such as 0.0416' }

/** Names of flavors, each with its price for one hour, where the owner has given one. */
export type FlavorPrices = ReadonlyMap<string, number | undefined>

/** The name of an offering may have spaces. A number after a lone dash belongs to it: `Tier - 2`. */
const NAME_AND_PRICE = /^(.*?)(?:(?<!\s-|\s)\s+(\d+(?:\.\d+)?))?$/
const CURRENCY = String.raw`(?:\p{Sc}|EUR|USD|CHF|GBP)`
const NUMBER = String.raw`[-+−–]?\.?\d[\d.]*(?:e[-+]?\d+)?`
/** The end of a name that was meant as a price: `-0.5`, `.5`, `1e-3`, `0.5 EUR`; not `2x4`, `2.5GHz` or `- 2`. */
const BAD_PRICE = new RegExp(String.raw`\s(?!-\s+\d+$)(?<!\s-\s+)((?:-\s*)?${CURRENCY}?${NUMBER}\s*${CURRENCY}?)$`, 'u')
/** `small 0,5` would be a flavor for nothing, and another with the name 5. */
const DECIMAL_COMMA = new RegExp(String.raw`\s(\d+,\d+)\s*${CURRENCY}?\s*(?:,|$)`, 'u')

/** `t3.medium 0.0416, m7i.large`: the flavors that are offered, with prices for one hour. */
export const flavorPrices: FieldDecoder<FlavorPrices> = (value) => {
  const withComma = DECIMAL_COMMA.exec(value)?.[1]
  if (withComma !== undefined) return noPrice(withComma)
  const prices = new Map<string, number | undefined>()
  for (const entry of value.split(',')) {
    const [, name = '', price] = NAME_AND_PRICE.exec(entry.trim()) ?? []
    if (name === '')
      return { problem: 'must be flavors with commas between them, such as "t3.medium 0.0416, m7i.large"' }
    // Before a price, a name may end in anything.
    const bad = price === undefined ? BAD_PRICE.exec(name)?.[1] : undefined
    if (bad !== undefined) return noPrice(bad)
    prices.set(name, price === undefined ? undefined : Number(price))
  }
  return { value: prices }
}

function noPrice(written: string): { readonly problem: string } {
  return { problem: `has "${written}" as a price, which must be a number such as 0.0416, without sign or currency` }
}

/** A currency for prices, ISO 4217. */
export const currency: FieldDecoder<string> = (value) =>
  /^[A-Z]{3}$/.test(value) ? { value } : { problem: 'must be three capital letters such as EUR' }
