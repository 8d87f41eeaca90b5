/**
 * Computes a quantile with linear interpolation.
 *
 * @param share - 0 to 1; 0.5 is the median
 * @throws {RangeError} if `values` is empty
 */
export function quantile(values: readonly number[], share: number): number {
  if (values.length === 0) throw new RangeError('cannot compute the quantile of an empty list')
  const sorted = [...values].sort((a, b) => a - b)
  const position = (sorted.length - 1) * share
  const below = sorted[Math.floor(position)] ?? 0
  const above = sorted[Math.ceil(position)] ?? below
  return below + (above - below) * (position - Math.floor(position))
}

/** The middle value. */
export function median(values: readonly number[]): number {
  return quantile(values, 0.5)
}
