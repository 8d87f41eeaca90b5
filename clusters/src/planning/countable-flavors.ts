import type { Price } from '@muster/protocol/wire/clusters/clouds.ts'
import { formatAllowance } from './format-catalog.ts'

/** The limits that depend on a machine's flavor. Undefined means unlimited. */
export interface FlavorLimits {
  readonly cpus?: number | undefined
  readonly memoryMiB?: number | undefined
  readonly moneyPerMonth?: Price | undefined
}

/** What is known about a flavor. Clouds report 0 CPUs and memory for flavors that are sized at launch. */
export interface CountedFlavor {
  readonly name: string
  readonly cpus: number
  readonly memoryMiB: number
  readonly price?: Price | undefined
  readonly spotPrice?: Price | undefined
}

/**
 * Explains why a flavor cannot be counted against a limit, or returns undefined if it can. The cloud agent never
 * launches such a flavor, and plans apply the same rule.
 *
 * @param allows - the subject and verb of the message, such as `bob allows you`
 */
export function whyUncountable(
  { cpus, memoryMiB, moneyPerMonth }: FlavorLimits,
  flavor: CountedFlavor,
  allows: string,
): string | undefined {
  const { name, price, spotPrice = price } = flavor
  if (cpus !== undefined && !(flavor.cpus > 0))
    return `${allows} ${formatAllowance({ cpus })}, but the number of CPUs of ${name} is unknown`
  if (memoryMiB !== undefined && !(flavor.memoryMiB > 0))
    return `${allows} ${formatAllowance({ memoryMiB })}, but the memory of ${name} is unknown`
  if (moneyPerMonth === undefined) return undefined
  const { currency } = moneyPerMonth
  if (price?.currency === currency && spotPrice?.currency === currency) return undefined
  return `${allows} ${formatAllowance({ moneyPerMonth })}, but the price of ${name} in ${currency} is unknown`
}
