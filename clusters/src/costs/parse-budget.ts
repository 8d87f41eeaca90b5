import type { Price } from '@muster/protocol/wire/clusters/clouds.ts'

/** Parses an amount with its currency, such as `200 EUR`; undefined if the text has another format. */
export function parseBudget(text: string): Price | undefined {
  const [, digits, currency = ''] = /^(\d{1,9}(?:\.\d{1,2})?) ([A-Z]{3})$/.exec(text) ?? []
  return digits === undefined ? undefined : { amount: Number(digits), currency }
}
