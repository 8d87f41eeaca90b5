import type { Clock } from '@muster/runtime/time/clock.ts'
import { createFairSlots } from './fair-slots.ts'

/** Runs a limited number of tasks at once. Queued tasks of the least recently served groups go first. */
export interface FairQueue {
  /**
   * Queues the task, then runs it.
   *
   * @param groups - see `SlotRequest`
   * @throws `refusal()` if the queue is full and other groups have priority, possibly after waiting
   */
  run<T>(groups: readonly string[], task: () => Promise<T>): Promise<T>
  /** Number of queued tasks. */
  readonly waiting: number
}

/** The concurrency and size of a queue. */
export interface FairQueueOptions {
  readonly clock: Clock
  readonly width: number
  readonly maxWaiting: number
  /** A task that has been queued for longer is rejected when the next task finishes. */
  readonly maxWaitMs: number
  readonly refusal: () => Error
}

/** Maximum groups whose last turn is remembered. */
const MAX_NAMES = 1000

interface Waiter {
  /** Its groups, each qualified by the enclosing groups. */
  readonly names: readonly string[]
  readonly since: number
  start(): void
  refuse(): void
}

/** Creates a fair queue. */
export function createFairQueue(options: FairQueueOptions): FairQueue {
  const { clock, width, maxWaiting, maxWaitMs, refusal } = options
  const slots = createFairSlots({ capacity: maxWaiting })
  const queue = new Set<Waiter>()
  const history = createHistory()
  let running = 0

  /** Resolves when the task may start. */
  function wait(groups: readonly string[], names: readonly string[]): Promise<void> {
    return new Promise((resolve, reject) => {
      const refuse = () => {
        queue.delete(waiter)
        leave?.()
        reject(refusal())
      }
      const take = () => slots.take({ groups, evict: refuse })
      const start = () => {
        queue.delete(waiter)
        leave?.()
        resolve()
      }
      const waiter: Waiter = { names, since: clock.monotonic(), start, refuse }
      const leave = take() ?? (refuseLatest(names) ? take() : undefined)
      if (leave === undefined) reject(refusal())
      else queue.add(waiter)
    })
  }

  /** Rejects the most recently served waiter, if the newcomer's groups were served longer ago. */
  function refuseLatest(names: readonly string[]): boolean {
    let latest: Waiter | undefined
    for (const waiter of queue) {
      if (latest === undefined || !history.isBefore(waiter.names, latest.names)) latest = waiter
    }
    if (latest === undefined || !history.isBefore(names, latest.names)) return false
    latest.refuse()
    return true
  }

  function refuseLate(): void {
    const oldest = clock.monotonic() - maxWaitMs
    for (const waiter of queue) if (waiter.since < oldest) waiter.refuse()
  }

  /**
   * Returns the waiter whose widest group was served longest ago. Ties go to the next group, then to the earliest
   * arrival.
   */
  function next(): Waiter | undefined {
    let earliest: Waiter | undefined
    for (const waiter of queue) {
      if (earliest === undefined || history.isBefore(waiter.names, earliest.names)) earliest = waiter
    }
    return earliest
  }

  return {
    async run(groups, task) {
      const names = groups.map((_name, index) => JSON.stringify(groups.slice(0, index + 1)))
      if (running < width) running += 1
      else await wait(groups, names)
      history.note(names)
      try {
        return await task()
      } finally {
        refuseLate()
        const waiter = next()
        if (waiter === undefined) running -= 1
        else waiter.start()
      }
    },
    get waiting() {
      return queue.size
    },
  }
}

/** Remembers when each name had its last turn. */
function createHistory() {
  const lastTurns = new Map<string, number>()
  let turn = 0
  return {
    note(names: readonly string[]): void {
      turn += 1
      for (const name of names) {
        lastTurns.delete(name)
        lastTurns.set(name, turn)
      }
      for (const name of lastTurns.keys()) {
        if (lastTurns.size <= MAX_NAMES) break
        lastTurns.delete(name)
      }
    },
    /** Whether `left` was served longer ago, judged by the first group in which they differ. */
    isBefore(left: readonly string[], right: readonly string[]): boolean {
      const turnOf = (name: string | undefined) => lastTurns.get(name ?? '') ?? 0
      const different = left.findIndex((name, index) => turnOf(name) !== turnOf(right[index]))
      return different !== -1 && turnOf(left[different]) < turnOf(right[different])
    },
  }
}
