/** What jobs take of a machine. */
export interface Use {
  readonly usedSlots: number
  readonly usedMemoryMiB?: number
}

/** By the queue's name of the machine. */
export type UseByMachine = ReadonlyMap<string, Required<Use>>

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
 * @returns `unexplained` has only machines that show more than their jobs take
 */
export function withUseOfJobs<Machine extends ListedMachine>(
  listed: ReadonlyMap<string, Machine>,
  running: UseByMachine,
  before: UseByMachine,
): { readonly machines: ReadonlyMap<string, Machine>; readonly unexplained: UseByMachine } {
  const machines = new Map<string, Machine>()
  const unexplained = new Map<string, Required<Use>>()
  for (const [name, machine] of listed) {
    const jobs = running.get(name) ?? UNUSED
    const beyond = (key: keyof Use) => Math.max(0, (machine[key] ?? 0) - jobs[key])
    const used = (key: keyof Use, all: number) =>
      Math.min(all, jobs[key] + Math.min(beyond(key), before.get(name)?.[key] ?? 0))
    const memory = machine.memoryMiB === undefined ? {} : { usedMemoryMiB: used('usedMemoryMiB', machine.memoryMiB) }
    machines.set(name, { ...machine, usedSlots: used('usedSlots', machine.slots), ...memory })
    const rest = { usedSlots: beyond('usedSlots'), usedMemoryMiB: beyond('usedMemoryMiB') }
    if (rest.usedSlots + rest.usedMemoryMiB > 0) unexplained.set(name, rest)
  }
  return { machines, unexplained }
}
