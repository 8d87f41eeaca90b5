import { countWords } from '@muster/protocol/format/count.ts'
import type { MarketEntryDetails } from '@muster/protocol/wire/market.ts'

/** How many people run a context, on how many machines, and whether it could be applied there. */
export function usageWords({ people, machines, failed }: NonNullable<MarketEntryDetails['usage']>): string {
  const trouble = failed === 0 ? '' : `; on ${failed} the last apply has failed`
  return `${people} people on ${countWords(machines, 'machine')}${trouble}`
}
