/** Maximum length of a name to compare. All keys are shorter. */
const MAX_LENGTH = 64

/**
 * Returns the closest candidate, if at most a third of the characters differ.
 *
 * @returns undefined if no candidate is close
 */
export function suggest(input: string, candidates: Iterable<string>): string | undefined {
  const lower = input.toLowerCase()
  if (lower.length > MAX_LENGTH) return undefined
  const limit = Math.max(1, Math.floor(lower.length / 3))
  let best: string | undefined
  let bestDistance = limit + 1
  for (const candidate of candidates) {
    if (Math.abs(candidate.length - lower.length) >= bestDistance) continue
    const distance = editDistance(lower, candidate.toLowerCase())
    if (distance < bestDistance) {
      best = candidate
      bestDistance = distance
    }
  }
  return best
}

/** Formats a "Did you mean" hint, or returns undefined if no candidate is close. */
export function didYouMean(input: string, candidates: Iterable<string>): string | undefined {
  const candidate = suggest(input, candidates)
  return candidate === undefined ? undefined : `Did you mean "${candidate}"?`
}

/**
 * Counts the insertions, deletions, substitutions and adjacent swaps between two strings (optimal string alignment).
 */
export function editDistance(left: string, right: string): number {
  let beforePrevious: readonly number[] = []
  let previous: readonly number[] = Array.from({ length: right.length + 1 }, (_, index) => index)
  for (let row = 1; row <= left.length; row += 1) {
    const current = [row]
    for (let column = 1; column <= right.length; column += 1) {
      const isEqual = left[row - 1] === right[column - 1]
      let cost = Math.min(
        at(previous, column) + 1,
        at(current, column - 1) + 1,
        at(previous, column - 1) + (isEqual ? 0 : 1),
      )
      const isSwap = row > 1 && column > 1 && left[row - 1] === right[column - 2] && left[row - 2] === right[column - 1]
      if (isSwap) cost = Math.min(cost, at(beforePrevious, column - 2) + 1)
      current.push(cost)
    }
    beforePrevious = previous
    previous = current
  }
  return at(previous, right.length)
}

function at(row: readonly number[], index: number): number {
  return row[index] ?? Number.POSITIVE_INFINITY
}
