import type { Clock } from '@muster/runtime/time/clock.ts'

/** Runs something later, in virtual time. */
export interface Timer {
  /** @param delayMs - 0 or more; less counts as 0 */
  after(delayMs: number, run: () => void): void
}

/**
 * The timer of a clock, for programs that await promises; a `Scheduler` is faster by orders of magnitude, but waits for
 * none. Delays are rounded up to whole milliseconds, as clocks count them.
 */
export function timerOf(clock: Clock): Timer {
  return { after: (delayMs, run) => void clock.sleep(Math.ceil(delayMs)).then(run) }
}

interface Entry {
  readonly at: number
  readonly order: number
  readonly run: () => void
}

/**
 * Virtual time: a queue of events, run in order of time; events of the same moment run in the order of their planning.
 */
export interface Scheduler extends Timer {
  /** Milliseconds since the start of the simulation. */
  now(): number
  /** Runs all events due within the next `ms` milliseconds and moves the time forward by them. */
  advance(ms: number): void
  /** Events run so far. */
  readonly steps: number
}

/**
 * Width of a time bucket. Events are sorted only when their bucket starts, because most are seconds away. Wider buckets
 * mean larger sorts, and narrower ones are often empty.
 */
const SPAN_MS = 32

/** Creates an empty queue at time 0. */
export function createScheduler(): Scheduler {
  /** Events due in the current span or earlier. */
  const heap: Entry[] = []
  const later = new Map<number, Entry[]>()
  let span = 0
  let now = 0
  let planned = 0
  let steps = 0
  /** Moves on to the next span with events, or to that of `end`. */
  const nextSpan = (end: number) => {
    const last = Math.floor(end / SPAN_MS)
    // No events are planned: no need to look into each span.
    if (later.size === 0) span = last
    while (span < last && heap.length === 0) {
      span += 1
      for (const entry of later.get(span) ?? []) push(heap, entry)
      later.delete(span)
    }
  }
  return {
    now: () => now,
    after(delayMs, run) {
      planned += 1
      const at = now + Math.max(0, delayMs)
      const entry = { at, order: planned, run }
      const due = Math.floor(at / SPAN_MS)
      if (due <= span) return push(heap, entry)
      // Due at no finite time: never run.
      if (!Number.isFinite(due)) return
      const known = later.get(due)
      if (known === undefined) later.set(due, [entry])
      else known.push(entry)
    },
    advance(ms) {
      const end = now + ms
      for (;;) {
        if (heap.length === 0) nextSpan(end)
        const first = heap[0]
        if (first === undefined || first.at > end) break
        pop(heap)
        now = first.at
        steps += 1
        first.run()
      }
      now = end
    },
    get steps() {
      return steps
    },
  }
}

function isBefore(left: Entry, right: Entry): boolean {
  return left.at < right.at || (left.at === right.at && left.order < right.order)
}

/** Binary heap: the earliest entry is at index 0. */
function push(heap: Entry[], entry: Entry): void {
  let index = heap.push(entry) - 1
  while (index > 0) {
    const above = (index - 1) >> 1
    const parent = heap[above]
    if (parent === undefined || isBefore(parent, entry)) break
    heap[index] = parent
    index = above
  }
  heap[index] = entry
}

function pop(heap: Entry[]): void {
  const last = heap.pop()
  if (last === undefined || heap.length === 0) return
  let index = 0
  for (;;) {
    const left = 2 * index + 1
    const first = heap[left]
    if (first === undefined) break
    const second = heap[left + 1]
    const isSecond = second !== undefined && isBefore(second, first)
    const child = isSecond ? second : first
    if (isBefore(last, child)) break
    heap[index] = child
    index = isSecond ? left + 1 : left
  }
  heap[index] = last
}
