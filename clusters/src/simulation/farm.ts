import type { ScalableService } from '../autoscaler/sight.ts'
import type { WorkerShape } from '../autoscaler/worker-shapes.ts'

/** Work of a trace; times in milliseconds since its begin. */
export interface Job {
  readonly submittedAt: number
  readonly runMs: number
  readonly slots: number
  readonly memoryMiB?: number
}

/** A machine of the simulated cluster. */
export interface FarmMachine {
  readonly service: ScalableService
  readonly cloud: string
  /** No other one has the same. */
  readonly slot: number
  readonly askedAt: number
  /** Infinity for one that never joins. */
  readonly joinsAt: number
  readonly usedSlots: number
  /** What it has for jobs; undefined when memory does not count. */
  readonly memoryMiB: number | undefined
  readonly usedMemoryMiB: number
  /** Since when it has had no work; undefined while it boots or works. */
  readonly idleSince: number | undefined
}

/** How long simulated machines need until they join, and how many never do. */
export interface Boots {
  readonly medianMs: number
  /** Deviation of the logarithm: 0 when all need the same. */
  readonly spread: number
  /** Share that never joins, from 0 to 1. */
  readonly lost: number
}

/** What a farm depends on. */
export interface FarmOptions {
  readonly boots: Boots
  /** From 0 up to, not including, 1. */
  readonly chance: () => number
  /** What its machines have; needed only for jobs that ask for memory. */
  readonly shapes?: readonly WorkerShape[]
}

/** What came out, in milliseconds. */
export interface FarmResult {
  readonly jobs: number
  readonly started: number
  /** Machines that joined and never had a job. */
  readonly neverUsed: number
  /** Waiting times of all jobs that have begun. */
  readonly waits: readonly number[]
  /** Time of all machines from the request until their end. */
  readonly machineMs: number
  /** The part of it in which slots worked. */
  readonly busyMs: number
}

interface RunningMachine extends FarmMachine {
  joinsAt: number
  usedSlots: number
  usedMemoryMiB: number
  idleSince: number | undefined
  wasUsed: boolean
  /** Jobs that had been submitted when it last found none that fits; 0 once a job has ended there. */
  tried: number
}

interface RunningJob {
  readonly endsAt: number
  readonly job: Job
  readonly machine: RunningMachine
}

/** A queue and its machines in virtual time. Who scales it sees what a cluster would see, and asks for the same things. */
export interface Farm {
  readonly now: number
  /** Machines that exist at the clouds, in the order in which they were asked for. */
  readonly machines: readonly FarmMachine[]
  /** Slots that waiting jobs of a service need. */
  waitingSlots(service: string): number
  /** Of all services. */
  waitingJobs(): readonly Job[]
  /** Whether any job waits or runs. */
  readonly isBusy: boolean
  submit(service: ScalableService, job: Job): void
  /** Jobs that wait never begin. */
  dropWaiting(): void
  start(service: ScalableService, cloud: string): void
  /** Deletes a machine without work. */
  end(machine: FarmMachine): void
  /** Lets time pass: machines join, jobs end, and waiting ones begin. */
  advance(to: number): void
  result(): FarmResult
}

/** An empty farm at time 0. */
export function createFarm({ boots, chance, shapes = [] }: FarmOptions): Farm {
  const waiting = new Map<string, Job[]>()
  let machines: RunningMachine[] = []
  let running: RunningJob[] = []
  const waits: number[] = []
  let [now, jobs, started, neverUsed, machineMs, busyMs] = [0, 0, 0, 0, 0, 0]

  const finishJobs = () => {
    const ended = running.filter(({ endsAt }) => endsAt <= now)
    if (ended.length === 0) return
    for (const { machine, job } of ended) release(machine, job)
    running = running.filter(({ endsAt }) => endsAt > now)
  }

  const beginJobs = (service: ScalableService, queue: Job[]) => {
    const usable = machines.filter((one) => one.service.name === service.name && one.joinsAt <= now)
    for (const machine of usable) {
      // One whose memory is taken has free slots for hours, and the queue may be long.
      const first = Math.max(0, queue.length - (jobs - machine.tried))
      machine.tried = jobs
      for (let index = first; index < queue.length && machine.usedSlots < service.slots; ) {
        const job = queue[index]
        if (job === undefined || !fits(machine, job)) {
          index += 1
          continue
        }
        queue.splice(index, 1)
        machine.usedSlots += job.slots
        machine.usedMemoryMiB += job.memoryMiB ?? 0
        machine.wasUsed = true
        running.push({ endsAt: now + job.runMs, job, machine })
        waits.push(now - job.submittedAt)
        busyMs += job.runMs * shareOf(machine, job)
      }
    }
  }

  const remove = (machine: RunningMachine) => {
    machineMs += now - machine.askedAt
    if (machine.joinsAt <= now && !machine.wasUsed) neverUsed += 1
  }

  return {
    get now() {
      return now
    },
    get machines() {
      return machines
    },
    get isBusy() {
      return running.length > 0 || [...waiting.values()].some(({ length }) => length > 0)
    },
    waitingSlots: (service) => (waiting.get(service) ?? []).reduce((sum, { slots }) => sum + slots, 0),
    waitingJobs: () => [...waiting.values()].flat(),
    submit(service, job) {
      jobs += 1
      const queue = waiting.get(service.name) ?? []
      queue.push(job)
      waiting.set(service.name, queue)
    },
    dropWaiting: () => waiting.clear(),
    start(service, cloud) {
      const joinsAt = now + bootMs({ boots, chance })
      const memoryMiB = shapes.find((one) => one.service.name === service.name && one.cloud === cloud)?.memoryMiB
      const fresh = { usedSlots: 0, memoryMiB, usedMemoryMiB: 0, idleSince: undefined, wasUsed: false, tried: 0 }
      machines = [...machines, { service, cloud, slot: started, askedAt: now, joinsAt, ...fresh }]
      started += 1
    },
    end(ended) {
      const machine = machines.find((one) => one === ended)
      if (machine === undefined || machine.usedSlots > 0) throw new RangeError('a machine with work cannot be ended')
      remove(machine)
      machines = machines.filter((one) => one !== machine)
    },
    advance(to) {
      now = to
      finishJobs()
      const services = new Set(machines.map(({ service }) => service))
      for (const service of services) beginJobs(service, waiting.get(service.name) ?? [])
      for (const machine of machines) {
        const isIdle = machine.joinsAt <= now && machine.usedSlots === 0
        machine.idleSince = isIdle ? (machine.idleSince ?? now) : undefined
      }
    },
    result() {
      for (const machine of machines) remove(machine)
      machines = []
      return { jobs, started, neverUsed, waits, machineMs, busyMs }
    },
  }
}

function fits({ service, usedSlots, memoryMiB = Infinity, usedMemoryMiB }: FarmMachine, job: Job): boolean {
  return usedSlots + job.slots <= service.slots && usedMemoryMiB + (job.memoryMiB ?? 0) <= memoryMiB
}

/** The part of a machine that a job takes: of its slots, or of its memory as far as that keeps other such jobs off. */
function shareOf({ service, memoryMiB = Infinity }: FarmMachine, job: Job): number {
  return Math.max(job.slots / service.slots, 1 / Math.floor(memoryMiB / (job.memoryMiB ?? 0)))
}

function release(machine: RunningMachine, { slots, memoryMiB = 0 }: Job): void {
  machine.usedSlots -= slots
  machine.usedMemoryMiB -= memoryMiB
  machine.tried = 0
}

/** How long one machine needs until it joins; infinite for one that never does. */
export function bootMs({ boots, chance }: FarmOptions): number {
  const isLost = chance() < boots.lost
  const needed = boots.medianMs * Math.exp(boots.spread * normal(chance))
  return isLost ? Number.POSITIVE_INFINITY : needed
}

/** A number of the standard normal distribution (Box and Muller). */
function normal(chance: () => number): number {
  return Math.sqrt(-2 * Math.log(1 - chance())) * Math.cos(2 * Math.PI * chance())
}
