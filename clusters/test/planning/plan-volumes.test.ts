import type { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { CloudCatalog } from '@muster/protocol/wire/clusters/clouds.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { VolumeReport, VolumeSpec } from '@muster/protocol/wire/clusters/volumes.ts'
import { expect, test } from 'vitest'
import { isDeployable, planDeployment } from '../../src/planning/plan-deployment.ts'
import { createVolumePlanner } from '../../src/planning/plan-volumes.ts'

const CATALOG: CloudCatalog = {
  flavors: [{ id: 'small', name: 'small', cpus: 1, memoryMiB: 1024, tags: [] }],
  images: [{ id: 'debian', name: 'debian', tags: [] }],
  ...{ defaultImage: 'debian', quota: {}, maxUserDataBytes: 16_384 },
}
const KEPT = { name: 'lab.home', account: 'alice', state: 'kept', sizeGiB: 10, zone: 'a' } as VolumeReport
const IN_USE: VolumeReport = { ...KEPT, name: 'old.home', state: 'in-use', cluster: { id: 'clu_old', name: 'old' } }

/** Plans `lab` for an account with the clouds `big`, which is preferred and has 50 GiB left, and `small`. */
function planOf(spec: Partial<VolumeSpec>, inSmall: readonly VolumeReport[] = [], on = ['big', 'small']) {
  const definition: ClusterDefinition = {
    services: [{ name: 'head', kind: 'singleton', volumes: [{ name: 'home', ...spec }] }],
    clouds: on.map((name) => ({ name, weight: name === 'big' ? 9 : 1 })),
  }
  const catalogs = new Map([
    ['big', { catalog: { ...CATALOG, volumes: { isSupported: true, freeGiB: 50 } } }],
    ['small', { catalog: { ...CATALOG, volumes: { isSupported: true, price: { amount: 0.5, currency: 'EUR' } } } }],
  ])
  const clouds = [{ name: 'big' }, { name: 'small', report: { volumes: inSmall } }] as Cloud[]
  const cluster = { name: 'lab', id: undefined, accountId: 'alice', running: undefined, reports: [] }
  return planDeployment(definition, catalogs, {
    volumes: createVolumePlanner({ ...cluster, definition, clouds, catalogs }),
  })
}

test('a new volume goes to the preferred cloud in which it fits', () => {
  expect(planOf({ sizeGiB: 50 }).volumes).toMatchObject([{ cloud: 'big', action: 'create' }])
  expect(planOf({ sizeGiB: 60 }).volumes).toMatchObject([{ cloud: 'small', price: { amount: 30 } }])
})

test("an existing volume pins its service, unless it is another account's", () => {
  expect(planOf({ sizeGiB: 20 }, [KEPT]).volumes).toMatchObject([
    { cloud: 'small', zone: 'a', action: 'attach', growsFromGiB: 10 },
  ])
  expect(planOf({ sizeGiB: 20 }, [{ ...KEPT, account: 'bob' }]).volumes).toMatchObject([
    { cloud: 'big', action: 'create' },
  ])
})

test.each([
  [planOf({ sizeGiB: 10 }, [KEPT], ['big']), 'error', 'cannot move: lab.home is in small'],
  [planOf({ use: 'old.home' }), 'error', 'You have no volume old.home'],
  [planOf({ sizeGiB: 10 }, [{ ...KEPT, state: 'lost' }], ['small']), 'error', 'no longer exists'],
  [planOf({ use: 'old.home' }, [IN_USE]), 'error', 'old.home is in use by the cluster old'],
  [planOf({ sizeGiB: 5 }, [KEPT]), 'warning', 'keeps its 10 GiB'],
])('the plan names what is wrong with a volume (%#)', ({ problems }, severity, message) => {
  expect(problems).toMatchObject([{ severity, message: expect.stringContaining(message) }])
})

test("a guest's new volume must fit into what is left of her allowance", () => {
  const definition: ClusterDefinition = {
    services: [{ name: 'head', kind: 'singleton', volumes: [{ name: 'home', sizeGiB: 6 }] }],
    clouds: [{ name: 'here', cloud: 'bob/here' }],
  }
  const catalogs = new Map([['here', { catalog: { ...CATALOG, volumes: { isSupported: true } } }]])
  const planAfter = (usedGiB: number) => {
    const users = [{ allowance: { storageGiB: 10 }, storageGiB: usedGiB }]
    const clouds = [{ name: 'here', owner: 'bob', report: { users } }] as Cloud[]
    const cluster = { name: 'lab', id: undefined, accountId: 'alice', running: undefined, reports: [] }
    const volumes = createVolumePlanner({ ...cluster, definition, clouds, catalogs })
    return planDeployment(definition, catalogs, { volumes })
  }
  expect([isDeployable(planAfter(4)), isDeployable(planAfter(5))]).toEqual([true, false])
  expect(JSON.stringify(planAfter(5))).toContain('bob allows you 10 GiB of volumes, and this would make 11 GiB')
})
