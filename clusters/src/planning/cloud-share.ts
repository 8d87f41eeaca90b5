import type { Cloud } from '@muster/protocol/wire/cloud-agents.ts'
import type { CloudUser, OfferedRoom } from '@muster/protocol/wire/clouds.ts'

/** What the owner of a cloud lets this account use, and what it uses; undefined in a cloud of its own. */
export function shareIn({ owner, report }: Cloud): CloudUser | undefined {
  return owner === undefined ? undefined : report?.users?.[0]
}

/** What this account may still take of the room that a cloud has. */
export function roomIn(cloud: Cloud, room: OfferedRoom): OfferedRoom {
  const share = shareIn(cloud)
  return share === undefined ? room : roomFor(share, room)
}

function roomFor({ allowance, machines, cpus, memoryMiB, spent }: CloudUser, room: OfferedRoom): OfferedRoom {
  const { moneyPerMonth: budget } = allowance
  const isSpent =
    budget !== undefined && spent.some((sum) => sum.currency === budget.currency && sum.amount >= budget.amount)
  const left = (most: number | undefined, used: number, free: number | undefined) => {
    const amounts = [free, most === undefined ? undefined : Math.max(0, most - used)].filter((one) => one !== undefined)
    return amounts.length === 0 ? undefined : Math.min(...amounts)
  }
  const instances = isSpent ? 0 : left(allowance.machines, machines, room.instances)
  const freeCpus = left(allowance.cpus, cpus, room.cpus)
  const freeMemory = left(allowance.memoryMiB, memoryMiB, room.memoryMiB)
  return {
    ...(instances === undefined ? {} : { instances }),
    ...(freeCpus === undefined ? {} : { cpus: freeCpus }),
    ...(freeMemory === undefined ? {} : { memoryMiB: freeMemory }),
  }
}
