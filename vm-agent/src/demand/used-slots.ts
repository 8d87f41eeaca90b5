/** What jobs take of a machine. */
export interface Use {
  readonly usedSlots: number
  readonly usedMemoryMiB?: number
}

/** By the queue's name of the machine. */
export type UseByMachine = ReadonlyMap<string, Required<Use>>

/** The use of one machine by both lists. */
interface Look {
  readonly shown: Use
  readonly jobs: Required<Use>
}

/** Machines that show more use than their jobs explain, by the queue's name. */
export type Unexplained = ReadonlyMap<string, Look>

/** A machine as its queue lists it. */
interface ListedMachine extends Use {
  readonly slots: number
  readonly memoryMiB?: number
}

const UNUSED = { usedSlots: 0, usedMemoryMiB: 0 }

/** Adds up what running jobs take of each machine. */
export function sumUse(shares: readonly (readonly [machine: string, share: Required<Use>])[]): UseByMachine {
  const sums = new Map<string, Required<Use>>()
  for (const [machine, share] of shares) {
    const { usedSlots, usedMemoryMiB } = sums.get(machine) ?? UNUSED
    sums.set(machine, { usedSlots: usedSlots + share.usedSlots, usedMemoryMiB: usedMemoryMiB + share.usedMemoryMiB })
  }
  return sums
}

/**
 * Takes what is used of machines from the list of jobs, which has the waiting ones too. No queue lists jobs and machines at
 * once, and a job that begins between the two lists must count once: as waiting, beside a free slot.
 *
 * What the list of machines shows beyond that, such as jobs of another queue, counts when two looks in a row show it.
 *
 * @param before - `unexplained` of the look before
 */
export function withUseOfJobs<Machine extends ListedMachine>(
  listed: ReadonlyMap<string, Machine>,
  running: UseByMachine,
  before: Unexplained,
): { readonly machines: ReadonlyMap<string, Machine>; readonly unexplained: Unexplained } {
  const machines = new Map<string, Machine>()
  const unexplained = new Map<string, Look>()
  for (const [name, shown] of listed) {
    const look = { shown, jobs: running.get(name) ?? UNUSED }
    const used = (key: keyof Use, all: number) => Math.min(all, look.jobs[key] + lastingOf(key, look, before.get(name)))
    const memory = shown.memoryMiB === undefined ? {} : { usedMemoryMiB: used('usedMemoryMiB', shown.memoryMiB) }
    machines.set(name, { ...shown, usedSlots: used('usedSlots', shown.slots), ...memory })
    if (beyond('usedSlots', look) + beyond('usedMemoryMiB', look) > 0) unexplained.set(name, look)
  }
  return { machines, unexplained }
}

/** What two looks leave unexplained. A job that is listed now may explain what the one before has shown. */
function lastingOf(key: keyof Use, look: Look, before: Look | undefined): number {
  if (before === undefined) return 0
  return Math.min(beyond(key, look), beyond(key, before), beyond(key, { shown: before.shown, jobs: look.jobs }))
}

function beyond(key: keyof Use, { shown, jobs }: Look): number {
  return Math.max(0, (shown[key] ?? 0) - jobs[key])
}
