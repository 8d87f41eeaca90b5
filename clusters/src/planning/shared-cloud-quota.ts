import type { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { CloudQuota, CloudUser } from '@muster/protocol/wire/clusters/clouds.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'

/** This account's allowance and usage in a shared cloud; undefined if the account owns the cloud. */
export function guestUsageIn({ owner, report }: Cloud): CloudUser | undefined {
  return owner === undefined ? undefined : report?.users?.[0]
}

/** The cloud's remaining quota, capped by this account's allowance if the cloud is shared. */
export function quotaIn(cloud: Cloud, quota: CloudQuota): CloudQuota {
  const guestUsage = guestUsageIn(cloud)
  return guestUsage === undefined ? quota : capQuota(guestUsage, quota)
}

function capQuota({ allowance, machines, cpus, memoryMiB, spent }: CloudUser, quota: CloudQuota): CloudQuota {
  const { moneyPerMonth: budget } = allowance
  const isBudgetSpent =
    budget !== undefined && spent.some((sum) => sum.currency === budget.currency && sum.amount >= budget.amount)
  const remaining = (maxCount: number | undefined, used: number, free: number | undefined) => {
    const amounts = [free, maxCount === undefined ? undefined : Math.max(0, maxCount - used)].filter(
      (amount) => amount !== undefined,
    )
    return amounts.length === 0 ? undefined : Math.min(...amounts)
  }
  const instances = isBudgetSpent ? 0 : remaining(allowance.machines, machines, quota.instances)
  const freeCpus = remaining(allowance.cpus, cpus, quota.cpus)
  const freeMemory = remaining(allowance.memoryMiB, memoryMiB, quota.memoryMiB)
  return {
    ...withoutUndefined({ instances, cpus: freeCpus, memoryMiB: freeMemory }),
  }
}
