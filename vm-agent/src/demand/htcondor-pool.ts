/** Asks for the jobs that wait or run, a line for each. HTCondor evaluates the expressions: a column is a number or one word. */
export const CONDOR_JOBS = [
  ...['condor_q', '-allusers', '-constraint', 'JobStatus == 1 || JobStatus == 2', '-autoformat'],
  ...['AutoClusterId ?: 0', 'ClusterId', 'JobStatus', 'JobUniverse', 'RequestCpus', 'MaxHosts', 'DeferralTime ?: 0'],
  // Jobs that a factory adds as soon as fewer of its jobs wait, and how many of them the queue may have at a time.
  'JobMaterializeMaxIdle is undefined ? 0 : TotalSubmitProcs - JobMaterializeNextProcId',
  'JobMaterializeMaxIdle is undefined ? 0 : JobMaterializeLimit',
  'RequestMemory ?: 0',
  ...[
    'RemoteHosts ?: (RemoteHost ?: "-")',
    'StartdIpAddr ?: "-"',
    'LastRejMatchTime ?: 0',
    'LastRejMatchReason ?: "-"',
  ],
] as const
/** Asks for the machines. Dynamic slots are left out: they are parts of partitionable ones, which say what is left of them. */
export const CONDOR_MACHINES = [
  ...['condor_status', '-constraint', 'DynamicSlot isnt true', '-autoformat'],
  ...['Machine', 'MyAddress', 'State', 'Draining ?: false', 'Cpus', 'TotalSlotCpus', 'PartitionableSlot ?: false'],
  ...['Memory', 'TotalSlotMemory'],
] as const

/** A job of the queue. */
export interface CondorJob {
  /** Equal for jobs that need the same of a machine; 0 before they were looked at. */
  readonly kind: number
  /** The part of its number before the dot: jobs that were submitted together. */
  readonly cluster: number
  readonly isRunning: boolean
  readonly universe: number
  /** In each of its machines. */
  readonly slots: number
  /** The same; 0 when it depends on the machine. */
  readonly memoryMiB: number
  readonly machines: number
  /** Epoch milliseconds; 0 for one that may begin at once. */
  readonly beginsAt: number
  /** Jobs that its factory has not made yet, and how many of them there may be at a time; 0 without a factory that waits. */
  readonly toCome: number
  readonly limit: number
  /** The machines that run it. */
  readonly hosts: readonly string[]
  /** Of the first one; empty when it has none that could be read. */
  readonly address: string
  /** When no machine was found for it the last time, in epoch milliseconds, and why; 0 for never. */
  readonly refusedAt: number
  readonly refusal: string
}

/** A machine that takes jobs, however it is divided. */
export interface CondorMachine {
  readonly name: string
  /** Empty when it has none that could be read. */
  readonly address: string
  readonly slots: number
  readonly usedSlots: number
  readonly memoryMiB: number
  readonly usedMemoryMiB: number
}

/** States of slots that take jobs, and whether one has come. On a person's computer, `Owner` means that jobs have to wait. */
const TAKING: ReadonlyMap<string, boolean> = new Map([
  ['Unclaimed', false],
  ['Backfill', false],
  ['Matched', true],
  ['Claimed', true],
  ['Preempting', true],
])

/** Reads what `CONDOR_JOBS` has printed. Lines of another form are left out. */
export function decodeCondorJobs(text: string): readonly CondorJob[] {
  return text.split('\n').flatMap((line): readonly CondorJob[] => {
    const words = line.trim().split(' ')
    const [kind = 0, cluster = 0, status, universe = 0, slots = 0, machines = 1, ...times] = words
      .slice(0, 10)
      .map(Number)
    const [beginsAt = 0, toCome = 0, limit = 0, memory = 0] = times
    const [hosts = '', contact = '', refusedAt = '0', ...refusal] = words.slice(10)
    if (!(cluster >= 1) || !(slots >= 1)) return []
    return [
      {
        ...{ kind, cluster, isRunning: status === 2, universe, slots: Math.ceil(slots), machines: machines || 1 },
        ...{ beginsAt: beginsAt * 1000, toCome, limit, hosts: hosts.split(',').map(hostOf) },
        ...{ memoryMiB: memory > 0 ? Math.ceil(memory) : 0, address: addressOf(contact) },
        ...{ refusedAt: Number(refusedAt) * 1000, refusal: refusal.join(' ') },
      },
    ]
  })
}

function hostOf(slot: string): string {
  return slot.slice(slot.lastIndexOf('@') + 1)
}

/** Reads what `CONDOR_MACHINES` has printed, by the whole name of the host. It follows the jobs some time later. */
export function decodeCondorMachines(text: string): ReadonlyMap<string, CondorMachine> {
  const machines = new Map<string, CondorMachine>()
  for (const line of text.split('\n')) {
    const [host = '', contact = '', state = '', isDraining, cpus, total, isPartitionable, ...memory] = line
      .trim()
      .split(' ')
    const isTaken = TAKING.get(state)
    const slots = Math.floor(Number(total))
    if (isTaken === undefined || isDraining === 'true' || !(slots >= 1)) continue
    const usedSlots = isPartitionable === 'true' ? slots - Math.floor(Number(cpus)) : isTaken ? slots : 0
    const [freeMiB = 0, memoryMiB = 0] = memory.map((word) => Number(word) || 0)
    const usedMemoryMiB = isPartitionable === 'true' ? memoryMiB - freeMiB : isTaken ? memoryMiB : 0
    const known = machines.get(host) ?? { slots: 0, usedSlots: 0, memoryMiB: 0, usedMemoryMiB: 0 }
    machines.set(host, {
      name: host.split('.')[0] ?? host,
      address: addressOf(contact),
      slots: known.slots + slots,
      usedSlots: known.usedSlots + usedSlots,
      memoryMiB: known.memoryMiB + memoryMiB,
      usedMemoryMiB: known.usedMemoryMiB + usedMemoryMiB,
    })
  }
  return machines
}

/** Addresses of all machines with which HTCondor reckons, also of those that take no jobs, or are silent. */
export function condorAddresses(machines: string, jobs: string): readonly string[] {
  const listed = machines.split('\n').map((line) => addressOf(line.split(' ')[1] ?? ''))
  const working = decodeCondorJobs(jobs).map(({ isRunning, address }) => (isRunning ? address : ''))
  return [...new Set([...listed, ...working])].filter((address) => address !== '')
}

/** Takes the address out of the way in which HTCondor writes where a daemon is: `<10.0.0.1:9618?alias=w1>`. */
function addressOf(contact: string): string {
  return /^<\[?([\da-f.:]+?)\]?:\d+[?>]/.exec(contact)?.[1] ?? ''
}
