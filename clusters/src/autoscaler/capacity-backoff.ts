import { MINUTE_MS } from '@muster/protocol/time/units.ts'

/**
 * How long a cloud agent waits before it launches again after a quota or capacity error. The delay starts at `firstMs`
 * and doubles with each failure, up to `maxMs`. The simulation uses the same values.
 */
export const CAPACITY_BACKOFF = { firstMs: 3 * MINUTE_MS, maxMs: 30 * MINUTE_MS } as const
