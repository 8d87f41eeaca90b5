import type { Price } from '@muster/protocol/wire/clouds.ts'

/** Amount and currency as people and settings write them, such as `200 EUR`; undefined when it is neither. */
export function readBudget(text: string): Price | undefined {
  const [, digits, currency = ''] = /^(\d{1,9}(?:\.\d{1,2})?) ([A-Z]{3})$/.exec(text) ?? []
  return digits === undefined ? undefined : { amount: Number(digits), currency }
}
