/**
 * Record of an edit, with which it can be taken out again even after other changes to the text.
 * Lines that the edit brought may be secret: they are known by their marks alone.
 */
export interface TextChange {
  /** From the top down. */
  readonly ranges: readonly ChangedRange[]
  /** Number of lines before, when the last of them had no line end; undefined when it had one. */
  readonly openEndAfter?: number
}

/** Lines next to each other that were replaced, added or removed. */
export interface ChangedRange {
  /** Number of the first changed line in the text after the edit, from 0. */
  readonly at: number
  /** Mark of the line above it in the text after the edit, or null at the top. */
  readonly above: string | null
  /** Marks of the lines that the edit brought. */
  readonly added: readonly string[]
  /** Lines that stood there before. */
  readonly removed: readonly string[]
}

/** Gives a line a short name that does not tell what is in it. */
export type ChangeLine = (line: string) => string

/** How far lines that both texts have are looked for after a difference; beyond, the rest counts as one difference. */
const MAX_SPREAD = 200

/** A text after a change was taken out. An empty text stands for a missing file. */
export function compareTexts(before: string, after: string, marker: ChangeLine): TextChange {
  const [from, to] = [linesOf(before), linesOf(after)]
  const ranges = differences(from, to).map(({ at, removed, added }) => ({
    at,
    above: at === 0 ? null : marker(to[at - 1] ?? ''),
    added: added.map(marker),
    removed,
  }))
  const isOpen = hasOpenEnd(before) && !hasOpenEnd(after)
  return isOpen ? { ranges, openEndAfter: from.length } : { ranges }
}

/** A text without a change, and whether all of the change was found in it. */
export interface TakenOut {
  readonly text: string
  readonly isWhole: boolean
}

/** Takes a change out of a text: its lines go, those that it had replaced come back, and all others stay. */
export function takeOut(text: string, change: TextChange, marker: ChangeLine): TakenOut {
  let lines: readonly MarkedLine[] = linesOf(text).map((line) => ({ line, marker: marker(line) }))
  let isWhole = true
  for (const location of change.ranges.toReversed()) {
    const removed = location.removed.map((line) => ({ line, marker: marker(line) }))
    const start = locationOf(lines, location)
    if (start === undefined) {
      isWhole = false
      lines = withoutLeftovers(lines, location, removed)
    } else lines = [...lines.slice(0, start), ...removed, ...lines.slice(start + location.added.length)]
  }
  const joined = lines.map(({ line }) => line).join('\n')
  const isOpen = lines.length === 0 || hasOpenEnd(text) || (isWhole && lines.length === change.openEndAfter)
  return { text: isOpen ? joined : `${joined}\n`, isWhole }
}

function hasOpenEnd(text: string): boolean {
  return text !== '' && !text.endsWith('\n')
}

interface MarkedLine {
  readonly line: string
  readonly marker: string
}

function locationOf(lines: readonly MarkedLine[], { at, above, added }: ChangedRange): number | undefined {
  return added.length === 0
    ? nearest(lines.length + 1, at, (index) => (lines[index - 1]?.marker ?? null) === above)
    : nearest(lines.length, at, (index) => added.every((marker, offset) => lines[index + offset]?.marker === marker))
}

/** Other lines were written between those of an edit, or some were changed: the remaining ones are removed. */
function withoutLeftovers(
  lines: readonly MarkedLine[],
  { added }: ChangedRange,
  removed: readonly MarkedLine[],
): readonly MarkedLine[] {
  const ours = new Set(added)
  const first = lines.findIndex((line) => ours.has(line.marker))
  if (first === -1) return lines
  return [...lines.slice(0, first), ...removed, ...lines.slice(first).filter((line) => !ours.has(line.marker))]
}

/** The number from 0 that fits and is nearest to `desired`. */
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

/** Lines that replace the same number of others are separate differences: one may be changed later and the next not. */
function eachLine(at: number, removed: readonly string[], added: readonly string[]): readonly Difference[] {
  if (removed.length !== added.length) return [{ at, removed, added }]
  return removed.map((line, index) => ({ at: at + index, removed: [line], added: added.slice(index, index + 1) }))
}

/** How many lines to pass on each side until both go on alike; the fewest in all. */
function nextCommon(from: readonly string[], to: readonly string[]): readonly [number, number] | undefined {
  for (let total = 1; total < from.length + to.length; total += 1) {
    for (let down = Math.max(0, total - to.length + 1); down <= Math.min(total, from.length - 1); down += 1) {
      if (from[down] === to[total - down]) return [down, total - down]
    }
  }
  return undefined
}
