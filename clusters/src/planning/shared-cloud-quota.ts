import type { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { CloudQuota, CloudUser } from '@muster/protocol/wire/clusters/clouds.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'

/** This account's allowance and usage in a shared cloud; undefined for its own clouds. */
export function shareIn({ owner, report }: Cloud): CloudUser | undefined {
  return owner === undefined ? undefined : report?.users?.[0]
}

/** The cloud's remaining quota, capped by this account's allowance if the cloud is shared. */
export function quotaIn(cloud: Cloud, quota: CloudQuota): CloudQuota {
  const share = shareIn(cloud)
  return share === undefined ? quota : capQuota(share, quota)
}

function capQuota({ allowance, machines, cpus, memoryMiB, spent }: CloudUser, quota: CloudQuota): CloudQuota {
  const { moneyPerMonth: budget } = allowance
  const isSpent =
    budget !== undefined && spent.some((sum) => sum.currency === budget.currency && sum.amount >= budget.amount)
  const left = (maxCount: number | undefined, used: number, free: number | undefined) => {
    const amounts = [free, maxCount === undefined ? undefined : Math.max(0, maxCount - used)].filter(
      (one) => one !== undefined,
    )
    return amounts.length === 0 ? undefined : Math.min(...amounts)
  }
  const instances = isSpent ? 0 : left(allowance.machines, machines, quota.instances)
  const freeCpus = left(allowance.cpus, cpus, quota.cpus)
  const freeMemory = left(allowance.memoryMiB, memoryMiB, quota.memoryMiB)
  return {
    ...withoutUndefined({ instances, cpus: freeCpus, memoryMiB: freeMemory }),
  }
}
