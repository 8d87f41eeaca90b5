/** A limit that is too short makes machines for ever and lets none join. */
const LEAST_LIMIT_MS = 900_000
const LIMIT_FACTOR = 3
/** Boots by which the limit is known. */
const MAX_BOOTS = 50

/** The boot of a machine that has joined. */
export interface Boot {
  /** Higher for a machine that was asked for later. */
  readonly order: number
  /** From the request until it joined. */
  readonly ms: number
}

/** Keeps the boots of the machines that were asked for last. Those that have joined last are the slowest of each burst. */
export function withBoot(boots: readonly Boot[], boot: Boot): readonly Boot[] {
  return [...boots, boot].sort((one, other) => one.order - other.order).slice(-MAX_BOOTS)
}

/**
 * After so many milliseconds, a machine that has not joined never will: three times what nine of ten boots need.
 *
 * @param boots - from the request until the machine joined, in milliseconds
 */
export function bootLimitMs(boots: readonly number[]): number {
  return Math.max(LEAST_LIMIT_MS, LIMIT_FACTOR * (quantileOf(boots, 0.9) ?? 0))
}

/** @param part - 0.5 for the median @returns undefined without values */
export function quantileOf(values: readonly number[], part: number): number | undefined {
  return values.toSorted((left, right) => left - right)[Math.floor(part * values.length)]
}
