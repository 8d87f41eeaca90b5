/**
 * Default lower bound of the boot timeout. A timeout that is too short would replace machines forever without letting any join.
 */
export const MIN_BOOT_TIMEOUT_MS = 900_000
const TIMEOUT_FACTOR = 3
/** Number of recent boots from which the timeout is computed. */
const MAX_BOOTS = 50

/** The boot time of one machine that has joined. */
export interface Boot {
  /** Launch sequence number; higher for machines that were requested later. */
  readonly sequence: number
  /** Milliseconds from the create request until the machine joined. */
  readonly ms: number
}

/**
 * Adds a boot time sample, and keeps only the samples of the most recently requested machines. Keeping the most
 * recently joined machines instead would overrepresent the slowest machines of each burst.
 */
export function addBootSample(boots: readonly Boot[], boot: Boot): readonly Boot[] {
  return [...boots, boot].sort((left, right) => left.sequence - right.sequence).slice(-MAX_BOOTS)
}

/**
 * The boot timeout: 3 × the 90th percentile of recent boot times. A machine that has not joined by then is considered
 * failed.
 *
 * @param boots - milliseconds from each create request until the machine joined
 */
export function bootTimeoutMs(boots: readonly number[], minMs = MIN_BOOT_TIMEOUT_MS): number {
  return Math.max(minMs, TIMEOUT_FACTOR * (quantileOf(boots, 0.9) ?? 0))
}

/**
 * Returns a quantile of the values, or undefined if there are none.
 *
 * @param fraction - between 0 and 1; 0.5 is the median
 */
export function quantileOf(values: readonly number[], fraction: number): number | undefined {
  return values.toSorted((left, right) => left - right)[Math.floor(fraction * values.length)]
}
