/**
 * Record of an edit, which allows reverting it even after other changes to the text. Added lines may be secret, so only
 * their hashes are stored.
 */
export interface TextChange {
  /** In text order. */
  readonly ranges: readonly ChangedRange[]
  /** The original line count, if the original text did not end with a newline. */
  readonly openEndAfter?: number
}

/** A run of adjacent lines that were replaced, added or removed. */
export interface ChangedRange {
  /** Number of the first changed line in the text after the edit, from 0. */
  readonly at: number
  /** Hash of the preceding line in the edited text, or null at the top. */
  readonly above: string | null
  /** Hashes of the added lines. */
  readonly added: readonly string[]
  /** The original lines. */
  readonly removed: readonly string[]
}

/** Hashes a line to a short ID that does not reveal its content. */
export type LineHasher = (line: string) => string

/** Number of lines to search for a common line after a difference. Beyond it, the rest counts as one difference. */
const MAX_SPREAD = 200

/** Records the difference between two texts. An empty text stands for a missing file. */
export function compareTexts(before: string, after: string, hash: LineHasher): TextChange {
  const [from, to] = [linesOf(before), linesOf(after)]
  const ranges = differences(from, to).map(({ at, removed, added }) => ({
    at,
    above: at === 0 ? null : hash(to[at - 1] ?? ''),
    added: added.map(hash),
    removed,
  }))
  const isOpen = hasOpenEnd(before) && !hasOpenEnd(after)
  return isOpen ? { ranges, openEndAfter: from.length } : { ranges }
}

/** A text with a change reverted, and whether the whole change was found. */
export interface RevertResult {
  readonly text: string
  readonly isWhole: boolean
}

/** Reverts a change: removes its added lines, restores the lines that it replaced, and keeps all others. */
export function revertTextChange(text: string, change: TextChange, hash: LineHasher): RevertResult {
  let lines: readonly HashedLine[] = linesOf(text).map((line) => ({ line, hash: hash(line) }))
  let isWhole = true
  for (const range of change.ranges.toReversed()) {
    const removed = range.removed.map((line) => ({ line, hash: hash(line) }))
    const start = findRange(lines, range)
    if (start === undefined) {
      isWhole = false
      lines = withoutLeftovers(lines, range, removed)
    } else lines = [...lines.slice(0, start), ...removed, ...lines.slice(start + range.added.length)]
  }
  const joined = lines.map(({ line }) => line).join('\n')
  const isOpen = lines.length === 0 || hasOpenEnd(text) || (isWhole && lines.length === change.openEndAfter)
  return { text: isOpen ? joined : `${joined}\n`, isWhole }
}

function hasOpenEnd(text: string): boolean {
  return text !== '' && !text.endsWith('\n')
}

interface HashedLine {
  readonly line: string
  readonly hash: string
}

function findRange(lines: readonly HashedLine[], { at, above, added }: ChangedRange): number | undefined {
  return added.length === 0
    ? nearest(lines.length + 1, at, (index) => (lines[index - 1]?.hash ?? null) === above)
    : nearest(lines.length, at, (index) => added.every((hash, offset) => lines[index + offset]?.hash === hash))
}

/** Removes what remains of an edit whose lines were since changed or interleaved with others. */
function withoutLeftovers(
  lines: readonly HashedLine[],
  { added }: ChangedRange,
  removed: readonly HashedLine[],
): readonly HashedLine[] {
  const ours = new Set(added)
  const first = lines.findIndex((line) => ours.has(line.hash))
  if (first === -1) return lines
  return [...lines.slice(0, first), ...removed, ...lines.slice(first).filter((line) => !ours.has(line.hash))]
}

/** Returns the matching index that is closest to `desired`. */
function nearest(count: number, desired: number, fits: (index: number) => boolean): number | undefined {
  for (let distance = 0; distance <= Math.max(desired, count); distance += 1) {
    for (const index of distance === 0 ? [desired] : [desired - distance, desired + distance]) {
      if (index >= 0 && index < count && fits(index)) return index
    }
  }
  return undefined
}

function linesOf(text: string): readonly string[] {
  if (text === '') return []
  return (text.endsWith('\n') ? text.slice(0, -1) : text).split('\n')
}

interface Difference {
  readonly at: number
  readonly removed: readonly string[]
  readonly added: readonly string[]
}

function differences(from: readonly string[], to: readonly string[]): readonly Difference[] {
  let tail = 0
  while (tail < Math.min(from.length, to.length) && from.at(-1 - tail) === to.at(-1 - tail)) tail += 1
  const [fromEnd, toEnd] = [from.length - tail, to.length - tail]
  const found: Difference[] = []
  let [left, right] = [0, 0]
  while (left < fromEnd || right < toEnd) {
    if (left < fromEnd && right < toEnd && from[left] === to[right]) {
      left += 1
      right += 1
      continue
    }
    const [down, up] = nextCommon(
      from.slice(left, Math.min(left + MAX_SPREAD, fromEnd)),
      to.slice(right, Math.min(right + MAX_SPREAD, toEnd)),
    ) ?? [fromEnd - left, toEnd - right]
    found.push(...eachLine(right, from.slice(left, left + down), to.slice(right, right + up)))
    left += down
    right += up
  }
  return found
}

/**
 * Splits a one-for-one replacement into single lines, so that each can be reverted even if another was changed later.
 */
function eachLine(at: number, removed: readonly string[], added: readonly string[]): readonly Difference[] {
  if (removed.length !== added.length) return [{ at, removed, added }]
  return removed.map((line, index) => ({ at: at + index, removed: [line], added: added.slice(index, index + 1) }))
}

/** Returns the smallest numbers of lines to skip on each side until the texts match again. */
function nextCommon(from: readonly string[], to: readonly string[]): readonly [number, number] | undefined {
  for (let total = 1; total < from.length + to.length; total += 1) {
    for (let down = Math.max(0, total - to.length + 1); down <= Math.min(total, from.length - 1); down += 1) {
      if (from[down] === to[total - down]) return [down, total - down]
    }
  }
  return undefined
}
