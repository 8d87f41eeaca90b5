import type { QueuePoll } from '@muster/vm-agent/batch/batch-system.ts'

/** A machine that can take jobs. */
export interface JobMachine {
  /** No other one ever has the same. */
  readonly address: string
  readonly slots: number
  /** The queue reaches it, and it does not drain. */
  readonly takesJobs: boolean
  /** Each job fails there within seconds. */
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

/** The queue of a cluster, with jobs of one slot. It outlives its head, as a copy of it does. */
export interface JobQueue {
  submit(count: number, runMs: () => number): void
  /**
   * Ends jobs, and begins others.
   *
   * @param machines - all that exist, whether they are heard or not; the same array as long as they are the same
   */
  advance(now: number, machines: readonly JobMachine[]): void
  /** Their owner removes all jobs. */
  cancel(): void
  isBusy(address: string): boolean
  /** The same look again as long as nothing has changed. */
  report(): QueuePoll
  /** How often something has changed. */
  readonly changes: number
  /** Has the jobs of machines that are gone begun again. */
  forget(addresses: ReadonlySet<string>): void
  readonly waiting: number
  readonly running: number
  /** Jobs that were begun again, as their machine was gone. */
  readonly lost: number
  readonly failed: number
  /** Machines that ever had a job. */
  readonly used: ReadonlySet<string>
  /** Those that were forgotten while they existed. */
  readonly wronged: ReadonlySet<string>
}

const FAILS_AFTER_MS = 5_000
/** Jobs that end within this time end together: the head decides anew for each end, and a hundred in a row show nothing more. */
const TOGETHER_MS = 30_000
/** A machine that vanishes is waited for so long if nobody says that it is gone, as by Slurm. */
const TIMEOUT_MS = 1_200_000

export function createJobQueue(): JobQueue {
  const waiting: Job[] = []
  let running: readonly RunningJob[] = []
  let known: readonly JobMachine[] = []
  const used = new Set<string>()
  const wronged = new Set<string>()
  /** Machines that the queue waits for. */
  const awaited = new Set<string>()
  /** When those of them that do not exist any more were seen last. */
  const missedSince = new Map<string, number>()
  let present: ReadonlySet<string> = new Set()
  const ended = new Map<string, { ended: number; failed: number }>()
  let [lost, failed] = [0, 0]
  const slotsInUse = new Map<string, number>()
  let advancedAt = 0
  let reported: readonly JobMachine[] = []
  /** When something happens by itself. */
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

  /** Takes in which machines there are. */
  const see = (machines: readonly JobMachine[]) => {
    present = new Set(machines.map(({ address }) => address))
    for (const address of awaited) {
      if (present.has(address)) missedSince.delete(address)
      // One that was there until now was seen last when time went on last.
      else if (!missedSince.has(address)) missedSince.set(address, advancedAt)
    }
    known = machines.filter(({ takesJobs }) => takesJobs)
    reported = machines
    for (const { address } of known) awaited.add(address)
  }

  /** When the next job ends, or the queue has waited for a machine for too long. */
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
