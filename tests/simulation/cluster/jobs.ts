import type { QueuePoll } from '@muster/vm-agent/batch/batch-system.ts'

/** A machine that can run jobs. */
export interface JobMachine {
  /** Unique, and never reused. */
  readonly address: string
  readonly slots: number
  /** Whether the machine is reachable from the queue and not draining. */
  readonly takesJobs: boolean
  /** Whether every job fails on it within seconds. */
  readonly isBlackHole: boolean
}

interface Job {
  readonly runMs: number
}

interface RunningJob extends Job {
  readonly address: string
  readonly endsAt: number
  readonly isFailing: boolean
}

/** A cluster's queue of single-slot jobs. It survives the loss of the head, as if restored from a backup. */
export interface JobQueue {
  submit(count: number, runMs: () => number): void
  /**
   * Finishes and starts jobs.
   *
   * @param machines - all existing machines, reachable or not; the same array while they are unchanged
   */
  advance(now: number, machines: readonly JobMachine[]): void
  /** Cancels all jobs. */
  cancel(): void
  isBusy(address: string): boolean
  /** Returns the same snapshot until something changes. */
  report(): QueuePoll
  /** Number of changes so far. */
  readonly changes: number
  /** Requeues the jobs of machines that are gone. */
  forget(addresses: ReadonlySet<string>): void
  readonly waiting: number
  readonly running: number
  /** Number of jobs that were requeued because their machine was gone. */
  readonly lost: number
  readonly failed: number
  /** Machines that have ever run a job. */
  readonly used: ReadonlySet<string>
  /** Machines that were removed from the queue while they still existed. */
  readonly wronged: ReadonlySet<string>
}

const FAILS_AFTER_MS = 5_000
/**
 * Job end times are rounded up to this interval. Each end triggers a decision, and a hundred in a row test nothing new.
 */
const TOGETHER_MS = 30_000
/** How long the queue waits for a vanished machine that is not confirmed gone, as Slurm does. */
const TIMEOUT_MS = 1_200_000

export function createJobQueue(): JobQueue {
  const waiting: Job[] = []
  let running: readonly RunningJob[] = []
  let known: readonly JobMachine[] = []
  const used = new Set<string>()
  const wronged = new Set<string>()
  /** Machines that the queue expects to exist. */
  const awaited = new Set<string>()
  /** When each expected machine that no longer exists was last seen. */
  const missedSince = new Map<string, number>()
  let present: ReadonlySet<string> = new Set()
  const ended = new Map<string, { ended: number; failed: number }>()
  let [lost, failed] = [0, 0]
  const slotsInUse = new Map<string, number>()
  let advancedAt = 0
  let reported: readonly JobMachine[] = []
  /** Time of the next scheduled event. */
  let nextAt = 0
  let [changes, snapshot]: [number, QueuePoll | undefined] = [0, undefined]

  const change = () => {
    nextAt = 0
    changes += 1
    snapshot = undefined
  }
  const usedSlots = (address: string) => slotsInUse.get(address) ?? 0
  const end = ({ address, isFailing }: RunningJob) => {
    slotsInUse.set(address, usedSlots(address) - 1)
    const counts = ended.get(address) ?? { ended: 0, failed: 0 }
    const more = isFailing ? 1 : 0
    failed += more
    ended.set(address, { ended: counts.ended + 1, failed: counts.failed + more })
  }

  const forget = (addresses: ReadonlySet<string>) => {
    const gone = running.filter(({ address }) => addresses.has(address))
    lost += gone.length
    waiting.unshift(...gone)
    running = running.filter(({ address }) => !addresses.has(address))
    for (const address of addresses) {
      slotsInUse.delete(address)
      awaited.delete(address)
      missedSince.delete(address)
      if (present.has(address)) wronged.add(address)
    }
    change()
  }

  const begin = (now: number, { address, slots, isBlackHole }: JobMachine): readonly RunningJob[] => {
    if (usedSlots(address) === slots) return []
    const jobs = waiting.splice(0, slots - usedSlots(address))
    if (jobs.length > 0) used.add(address)
    slotsInUse.set(address, usedSlots(address) + jobs.length)
    return jobs.map(({ runMs }) => {
      const endsAt = isBlackHole ? now + FAILS_AFTER_MS : Math.ceil((now + runMs) / TOGETHER_MS) * TOGETHER_MS
      return { runMs, address, endsAt, isFailing: isBlackHole }
    })
  }

  /** Updates the set of existing machines. */
  const see = (machines: readonly JobMachine[]) => {
    present = new Set(machines.map(({ address }) => address))
    for (const address of awaited) {
      if (present.has(address)) missedSince.delete(address)
      // A machine that has just vanished was last seen at the previous step.
      else if (!missedSince.has(address)) missedSince.set(address, advancedAt)
    }
    known = machines.filter(({ takesJobs }) => takesJobs)
    reported = machines
    for (const { address } of known) awaited.add(address)
  }

  /** Returns when the next job ends or the next missing machine times out. */
  const nextMoment = () => {
    let next = Number.POSITIVE_INFINITY
    for (const { address, endsAt } of running) if (endsAt < next && present.has(address)) next = endsAt
    for (const at of missedSince.values()) next = Math.min(next, at + TIMEOUT_MS)
    return next
  }

  const report = (): QueuePoll => ({
    waiting: waiting.length === 0 ? [] : [{ slots: 1, jobs: waiting.length }],
    machines: known.map(({ address, slots }) => {
      const counts = ended.get(address)
      return { address, slots, usedSlots: usedSlots(address), ended: counts?.ended ?? 0, failed: counts?.failed ?? 0 }
    }),
    awaited: [...awaited],
  })

  return {
    submit(count, runMs) {
      for (let index = 0; index < count; index += 1) waiting.push({ runMs: runMs() })
      change()
    },
    advance(now, machines) {
      if (machines !== reported || now >= nextAt) {
        if (machines !== reported) see(machines)
        const vanished = [...missedSince].flatMap(([address, at]) => (now - at >= TIMEOUT_MS ? address : []))
        if (vanished.length > 0) forget(new Set(vanished))
        const isOver = ({ address, endsAt }: RunningJob) => endsAt <= now && present.has(address)
        const over = running.filter(isOver)
        over.forEach(end)
        if (over.length > 0) running = running.filter((job) => !isOver(job))
        if (waiting.length > 0) running = [...running, ...known.flatMap((machine) => begin(now, machine))]
        change()
        nextAt = nextMoment()
      }
      advancedAt = now
    },
    cancel() {
      waiting.length = 0
      running = []
      slotsInUse.clear()
      change()
    },
    isBusy: (address) => present.has(address) && usedSlots(address) > 0,
    forget,
    report() {
      snapshot ??= report()
      return snapshot
    },
    get changes() {
      return changes
    },
    get waiting() {
      return waiting.length
    },
    get running() {
      return running.length
    },
    get lost() {
      return lost
    },
    get failed() {
      return failed
    },
    used,
    wronged,
  }
}
