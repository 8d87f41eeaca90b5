import type { Filter, InstanceTypeInfo } from '@aws-sdk/client-ec2'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { CloudError } from '../../cloud/cloud-error.ts'
import { cachePublishedImages } from '../../cloud/published-images.ts'
import type { AwsServices } from './aws-services.ts'
import type { SendEc2Request } from './ec2-client.ts'
import { type Ec2Settings, isOtherPartition } from './ec2-settings.ts'
import { readTokenPages } from './read-pages.ts'

/** The largest page that `DescribeInstanceTypes` returns. */
const PAGE_SIZE = 100
/**
 * General-purpose, compute, memory and NVIDIA GPU families, from the first Nitro generation on. G6f would always be the
 * cheapest with a GPU, but has only a fraction of one, which needs a special driver.
 */
const STEADY_TYPE = /^([cmr]([5-9]|\d\d)|[gp](?!4ad|\d+f)([4-9]|\d\d))[a-z0-9-]*\.(?!metal)/
/** Burstable types suit a gateway or a head that is mostly idle. They cost extra under constant load. */
const BURSTABLE_TYPE = /^t[3-9][a-z]?\.(micro|small)$/

/** Returns a function that lists the configured instance types, or else the region's types that suit a cluster. */
export function createInstanceTypes(
  call: SendEc2Request,
  { flavors, region }: Pick<Ec2Settings, 'flavors' | 'region'>,
  clock: Pick<Clock, 'now'>,
  services: AwsServices | undefined,
): (signal: AbortSignal) => Promise<readonly InstanceTypeInfo[]> {
  if (flavors !== undefined) {
    return (signal) => describeTypes(call, { Name: 'instance-type', Values: [...flavors.keys()] }, signal)
  }
  // The whole list takes about ten requests, and rarely changes.
  const cache = cachePublishedImages(async (signal) => {
    const isFree = services !== undefined && !isOtherPartition(region) && (await isOnFreePlan(services, signal))
    const types = await describeTypes(
      call,
      { Name: isFree ? 'free-tier-eligible' : 'current-generation', Values: ['true'] },
      signal,
    )
    return types.filter(({ InstanceType: id = '' }) => STEADY_TYPE.test(id) || BURSTABLE_TYPE.test(id))
  }, clock)
  return async (signal) => {
    const types = await cache.list(signal)
    const error = cache.error()
    if (types.length > 0 || error === undefined) return types
    cache.expire()
    throw error
  }
}

/** An account on the free plan can launch only a few types. Older accounts have no plan, and respond with an error. */
async function isOnFreePlan(services: AwsServices, signal: AbortSignal): Promise<boolean> {
  try {
    return /"accountPlanType"\s*:\s*"FREE"/.test(await services.json('freetier:GetAccountPlanState', {}, signal))
  } catch (error) {
    if (error instanceof CloudError) return false
    throw error
  }
}

async function describeTypes(call: SendEc2Request, filter: Filter, signal: AbortSignal) {
  const rows = await readTokenPages(async (NextToken) => {
    const request = { Filters: [filter], MaxResults: PAGE_SIZE, ...(NextToken === undefined ? {} : { NextToken }) }
    const page = await call((ec2, options) => ec2.describeInstanceTypes(request, options), signal)
    const types = (page.InstanceTypes ?? []).map((type) => ({ id: type.InstanceType ?? '', type }))
    return { rows: types, next: page.NextToken || undefined }
  })
  return rows.map(({ type }) => type)
}
