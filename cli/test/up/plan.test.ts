import { MONTH_HOURS } from '@muster/clusters/costs/format-costs.ts'
import type { CloudQuota } from '@muster/protocol/wire/clusters/clouds.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { expect, test } from 'vitest'
import { chooseGatewayMachine } from '../../src/up/choose-sizes.ts'
import { type CloudSurvey, planUp } from '../../src/up/plan.ts'

const euros = (amount: number) => ({ currency: 'EUR', amount })

/** An empty account. Per hour, the small flavor costs 1, an address 0.5, and a GiB of storage 0.25. */
function survey(cloud: string, workerPrice: number, quota: CloudQuota = {}, storageGiB?: number): CloudSurvey {
  const catalog = {
    flavors: [
      { id: 's', name: 'small', cpus: 1, memoryMiB: 2048, diskGiB: 20, tags: [], price: euros(1) },
      { id: 'l', name: 'large', cpus: 4, memoryMiB: 8192, diskGiB: 20, tags: [], price: euros(workerPrice) },
    ],
    images: [{ id: 'i', name: 'Debian 12', tags: [], os: 'debian-12', isStock: true }],
    quota,
    maxUserDataBytes: 65_535,
  }
  const gateway: CloudSurvey['gateway'] = {
    id: 'gw0123456789',
    hasCoordinator: true,
    machine: chooseGatewayMachine({ cloud, catalog }, {}),
    inspection: { action: 'create', reason: undefined, hasVolume: false },
    hasInstance: false,
    infrastructure: {
      resources: [{ kind: 'floating IP', name: 'new', action: 'create', price: euros(0.5) }],
      problems: [],
      credential: { description: 'a token', isCopy: false },
    },
    volumes: { price: euros(0.25 * MONTH_HOURS), quota: { volumes: undefined, sizeGiB: storageGiB } },
    keptVolumes: [],
  }
  return { cloud, driver: 'openstack', catalog, gateway }
}

function plan(...surveys: readonly CloudSurvey[]) {
  const definition: ClusterDefinition = {
    services: [
      { name: 'head', kind: 'singleton', volumes: [{ name: 'home', sizeGiB: 8 }] },
      { name: 'worker', kind: 'scalable', min: 0, max: 10, flavor: { cpus: 4 } },
    ],
    clouds: surveys.map(({ cloud }) => ({ name: cloud })),
  }
  return planUp('lab', definition, surveys, false)
}

test('the cost includes the gateway, its address and all volumes, and at most all workers', () => {
  expect(plan(survey('a', 10))).toMatchObject({
    now: { prices: [euros(5)], unpriced: 0 },
    most: { prices: [euros(105)] },
    problems: [],
  })
})

test('with two clouds, the workers count once, in the more expensive one', () => {
  expect(plan(survey('a', 10), survey('b', 30)).most?.prices).toEqual([euros(307)])
})

test.each([
  [{ instances: 0 }, 'error', 'The gateway needs 1 machine'],
  [{ instances: 1 }, 'error', 'Cannot start 1 machine of head'],
  [{ cpus: 5 }, 'error', '0 of 10 worker machines'],
  [{ cpus: 10 }, 'warning', '2 of 10 worker machines'],
])('a quota of %j is reported with its numbers', (quota, severity, message) => {
  expect(plan(survey('a', 10, quota)).problems[0]).toMatchObject({
    severity,
    message: expect.stringContaining(message),
  })
})

test("the storage quota must also hold the gateway's state", () => {
  expect(plan(survey('a', 10, {}, 9)).problems[0]?.message).toContain(
    '10 GiB must be created, but the remaining quota is 9 GiB',
  )
})
