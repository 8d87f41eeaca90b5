import type { QueueReading, QueueWorker } from '@muster/clusters/autoscaler/decide-machines.ts'
import type { QueueReport } from '@muster/clusters/autoscaler/queue-report.ts'
import { machineName } from '@muster/clusters/definition/slots.ts'
import type { MemberView } from '@muster/mesh/mesh.ts'
import { MAX_UNHEARD } from '@muster/protocol/wire/scaling.ts'

/**
 * A report as the cluster sees it. Machines that are no members are left out, as no agent could end them. The mesh remembers
 * members for long after their end: what is said of those must not meet the next machine in their place.
 */
export function queueReading(
  { waiting, machines, unfit }: QueueReport,
  members: readonly Pick<MemberView, 'role' | 'status' | 'slot' | 'address' | 'isDraining'>[],
  readAt: number,
): QueueReading {
  const workers = members
    .filter(({ role, status, isDraining }) => role === 'worker' && status !== 'left' && !isDraining)
    // Of two with one name, the later one counts.
    .toSorted((one, other) => Number(other.status === 'gone') - Number(one.status === 'gone'))
  const byAddress = Map.groupBy(workers, ({ address }) => address ?? '')
  // Most are known by their addresses.
  let byName: ReturnType<typeof membersByName> | undefined
  const memberNamed = (name: string) => {
    byName ??= membersByName(workers)
    return byName.get(name)
  }
  const known = new Map<Pick<MemberView, 'slot'>, QueueWorker>()
  for (const {
    address = '',
    name = '',
    slots,
    usedSlots,
    memoryMiB,
    usedMemoryMiB,
    features,
    ended,
    failed,
  } of machines) {
    // Machines behind one address are told apart by their names only.
    const there = address === '' ? undefined : byAddress.get(address)
    const member = there?.length === 1 ? there[0] : memberNamed(name)
    if (member === undefined) continue
    const { service, cloud, slot } = member.slot
    known.set(member, { service, cloud, slot, slots, usedSlots, memoryMiB, usedMemoryMiB, features, ended, failed })
  }
  return {
    readAt,
    waiting,
    unfit,
    workers: [...known.values()],
    unlisted: workers.filter((member) => isHeard(member) && !known.has(member)).map(placeOf),
  }
}

/** While the agent of a cloud is away, records of its workers expire, and their addresses with them: the queue may know them well. */
function isHeard({ status, address }: Pick<MemberView, 'status' | 'address'>): boolean {
  return status === 'alive' && address !== undefined
}

function membersByName<Member extends Pick<MemberView, 'slot'>>(
  members: readonly Member[],
): ReadonlyMap<string, Member> {
  return new Map(
    members.flatMap((member) => {
      const name = machineName(member.slot)
      return [[name, member] as const, [`${name}@${member.slot.cloud}`, member] as const]
    }),
  )
}

/**
 * Machines that a queue waits for and the head does not hear. It may never have heard them: they can be lost together with
 * the head before this one, whose queue it has.
 *
 * @param awaited - their addresses
 */
export function unheardMachines(
  awaited: readonly string[],
  members: readonly Pick<MemberView, 'status' | 'address'>[],
): readonly string[] {
  const present = members.filter(({ status }) => status !== 'gone' && status !== 'left')
  const heard = new Set(present.map(({ address }) => address))
  return awaited.filter((address) => !heard.has(address)).slice(0, MAX_UNHEARD)
}

function placeOf({ slot: { service, cloud, slot } }: Pick<MemberView, 'slot'>) {
  return { service, cloud, slot }
}
