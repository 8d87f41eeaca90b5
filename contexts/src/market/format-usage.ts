import { formatCount } from '@muster/protocol/format/count.ts'
import type { MarketEntryDetails } from '@muster/protocol/wire/contexts/market.ts'

/** Formats usage statistics for a context: people, machines and failed applies. */
export function formatEntryUsage({ people, machines, failed }: NonNullable<MarketEntryDetails['usage']>): string {
  const problem = failed === 0 ? '' : `; the last apply failed on ${failed}`
  return `${people} people on ${formatCount(machines, 'machine')}${problem}`
}
