import { MINUTE_MS } from '@muster/protocol/time/units.ts'
import type { CloudResponse } from './cloud-http.ts'

/** Maximum clock skew that clouds tolerate in signatures. */
const MAX_SKEW_MS = 5 * 60_000

/**
 * Describes the skew between this host's clock and the cloud's, which can make valid credentials fail. Returns
 * undefined if the skew is tolerable or the response has no date.
 */
export function clockSkew({ headers }: Pick<CloudResponse, 'headers'>, now: number): string | undefined {
  const skewMs = now - Date.parse(headers.date ?? '')
  if (!(Math.abs(skewMs) >= MAX_SKEW_MS)) return undefined
  const minutes = Math.round(Math.abs(skewMs) / MINUTE_MS)
  return `this host's clock is ${minutes} minutes ${skewMs > 0 ? 'ahead of' : 'behind'} the cloud's`
}
