import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { CloudCatalog } from '@muster/protocol/wire/clusters/clouds.ts'
import type { ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import { describe, expect, test } from 'vitest'
import { MONTH_HOURS } from '../../src/costs/format-costs.ts'
import { termsOf } from '../../src/deploy/definition-changes.ts'
import { draftDeployment, packDraft, requireDeployable } from '../../src/deploy/deploy-cluster.ts'
import type { CloudSurvey } from '../../src/planning/cloud-survey.ts'
import { fitDefinition } from '../../src/planning/fit-definition.ts'
import { fitQuota } from '../../src/planning/fit-quota.ts'

const euros = (amount: number) => ({ currency: 'EUR', amount })
const SMALL = { id: 's', name: 'small', cpus: 1, memoryMiB: 2048, tags: [], price: euros(1) }
const stock = (os: string) => ({ id: os, name: os, tags: [], os, isStock: true })
const VOLUMES = { isSupported: true, price: euros(0.25 * MONTH_HOURS) }

/** An empty account. Per hour, the small flavor costs 1, the gateway's address 0.5, and a GiB of storage 0.25. */
function survey(cloud: string, workerPrice: number, catalog: Partial<CloudCatalog> = {}): CloudSurvey {
  return {
    cloud,
    driver: 'openstack',
    hasAgent: false,
    catalog: {
      flavors: [SMALL, { id: 'l', name: 'large', cpus: 4, memoryMiB: 8192, tags: [], price: euros(workerPrice) }],
      images: [stock('debian-13'), stock('ubuntu-24.04')],
      quota: {},
      volumes: VOLUMES,
      maxUserDataBytes: 65_535,
      ...catalog,
    },
    volumes: [],
    resources: [{ kind: 'floating IP', name: 'new', action: 'create', price: euros(0.5) }],
    problems: [],
    cpuQuotas: [],
    gateway: {
      id: 'gw0123456789',
      hasCoordinator: true,
      action: 'create',
      reason: undefined,
      choice: { flavor: SMALL, image: stock('debian-13'), fallbackFlavors: [] },
      diskGiB: 8,
      stateVolumeGiB: 2,
      hasInstance: false,
      hasVolume: false,
    },
  }
}

const HEAD: ClusterService = {
  name: 'head',
  kind: 'singleton',
  access: 'public',
  volumes: [{ name: 'home', sizeGiB: 8 }],
}
const WORKER: ClusterService = { name: 'worker', kind: 'scalable', min: 0, max: 10, flavor: { cpus: 4 } }
const library = (name: string) =>
  readFileSync(join(import.meta.dirname, `../../../contexts/library/${name}.context`), 'utf8')

/** Plans before any gateway or coordinator exists. */
function draft(surveys: readonly CloudSurvey[], worker: Partial<ClusterService> = {}) {
  const definition = {
    services: [HEAD, { ...WORKER, ...worker }],
    clouds: surveys.map(({ cloud }) => ({ name: cloud })),
  }
  const builtIn = new Map(['apptainer', 'slurm-head'].map((name) => [`muster/${name}`, library(name)]))
  return draftDeployment(undefined, { name: 'lab', definition, local: { surveys, builtIn } }, { now: 0 })
}

test("the plan of a new queue names one early worker: the cheapest type, in the head's cloud", async () => {
  const services = [
    { ...HEAD, demand: { source: 'slurm' } } as const,
    WORKER,
    { ...WORKER, name: 'tiny', flavor: { cpus: 1 } },
  ]
  const definition = { services, clouds: [{ name: 'a' }, { name: 'b' }] }
  const local = { surveys: [survey('a', 10), survey('b', 10)] }
  const { plan } = await draftDeployment(undefined, { name: 'lab', definition, local }, { now: 0 })
  const early = plan.machines.filter(({ reason }) =>
    reason?.includes('starts with the head, and is deleted after 5 min'),
  )
  expect(early).toMatchObject([{ service: 'tiny', cloud: 'a' }])
})

test('the plan names no early worker if a fixed machine has to wait for the head', async () => {
  const portal = { ...HEAD, name: 'portal', volumes: [], dependsOn: ['head'] }
  const services = [{ ...HEAD, demand: { source: 'slurm' } } as const, portal, WORKER]
  const input = {
    name: 'lab',
    definition: { services, clouds: [{ name: 'a' }] },
    local: { surveys: [survey('a', 10)] },
  }
  const { plan } = await draftDeployment(undefined, input, { now: 0 })
  expect(plan.machines.filter(({ reason }) => reason?.includes('starts with the head'))).toEqual([])
})

describe('the price', () => {
  test('includes the gateway, its address and all volumes, and at most all workers', async () => {
    const { costs, plan } = await draft([survey('a', 10)])
    expect(costs.after).toMatchObject({ prices: [euros(5)], unpriced: 0, ceiling: { prices: [euros(105)] } })
    expect(plan.problems).toEqual([])
  })

  test('includes root disks and public addresses where they are billed', async () => {
    const machineExtras = { billedRootDiskGiB: 4, addressPrice: euros(100) }
    const { costs } = await draft([survey('a', 10, { machineExtras })])
    expect(costs.after).toMatchObject({ prices: [euros(108)], ceiling: { prices: [euros(218)] } })
  })

  test('counts the workers once, in the more expensive cloud', async () => {
    expect((await draft([survey('a', 10), survey('b', 30)])).costs.after.ceiling?.prices).toEqual([euros(307)])
  })
})

test.each<[Partial<CloudCatalog>, string]>([
  [{ quota: { instances: 0 } }, 'The gateway needs 1 machine'],
  [{ flavors: [{ ...SMALL, tags: ['custom-size'] }] }, '--set sizes=2x4096,4x8192'],
  [{ quota: { instances: 1 } }, 'missing machines: 1 of head'],
  [{ quota: { cpus: 5 } }, '0 of 10 worker machines'],
  [{ volumes: { ...VOLUMES, freeGiB: 1 } }, 'The gateway exceeds the volume quota by 1 GiB'],
  [{ volumes: { ...VOLUMES, freeGiB: 9 } }, 'missing machines: 1 of head'],
  [
    { volumes: { ...VOLUMES, freeVolumes: 4 }, machineExtras: { rootVolumeGiB: 20 } },
    'is 4 volumes. This plan needs 5 to run a job',
  ],
])('%j is refused', async (catalog, message) => {
  const planned = await draft([survey('a', 10, catalog)])
  expect(() => requireDeployable(planned)).toThrow(message)
})

test('root disks count against their own quota, or against that for volumes even if their flavor has them', async () => {
  const separate = await draft([{ ...survey('a', 10), rootDiskQuota: { freeGiB: 47, minimumGiB: 20 } }])
  expect(() => requireDeployable(separate)).toThrow('root disks is 47 GiB. This plan needs 48 to run a job, and 228')
  const flavors = survey('a', 10).catalog.flavors.map((flavor) => ({ ...flavor, diskGiB: 50 }))
  const machineExtras = { rootVolumeGiB: 20, isEveryDiskVolume: true }
  const shared = await draft([survey('a', 10, { flavors, machineExtras, volumes: { ...VOLUMES, freeGiB: 100 } })])
  expect(() => requireDeployable(shared)).toThrow('is 100 GiB. This plan needs')
})

test.each<[Partial<CloudCatalog>, object]>([
  [{}, {}],
  [{ quota: { cpus: 5 } }, { cpus: 1 }],
  [{ volumes: { ...VOLUMES, freeGiB: 9 } }, { homeSize: 5 }],
  [
    { quota: { memoryMiB: 8192 }, volumes: { ...VOLUMES, freeGiB: 9 } },
    { cpus: 1, homeSize: 5 },
  ],
  [{ quota: { instances: 2 } }, {}],
])('%j needs the smaller sizes %j', (catalog, sizes) => {
  const definition = { services: [HEAD, WORKER], clouds: [{ name: 'a' }], home: { volume: 'home' } }
  expect(fitQuota('lab', definition, survey('a', 10, catalog))).toEqual(sizes)
})

test('a quota for only some of the workers is a warning', async () => {
  const cpuQuotas = [{ name: 'all', flavors: /./, limit: 8, used: 1, hint: '' }]
  expect((await draft([{ ...survey('a', 10, { quota: { cpus: 10 } }), cpuQuotas }])).plan.problems).toMatchObject([
    { severity: 'warning', message: expect.stringContaining('1 of 10 worker machines') },
    { severity: 'warning', message: expect.stringContaining('needs 6 to run a job, and 42 with all workers') },
  ])
})

test('the number of workers that fit counts their root disks', async () => {
  const volumes = { ...VOLUMES, freeGiB: 90 }
  const onVolumes = survey('a', 10, { quota: { cpus: 30 }, volumes, machineExtras: { rootVolumeGiB: 20 } })
  const onDisks = { ...survey('a', 10, { quota: { cpus: 30 } }), rootDiskQuota: { freeGiB: 70, minimumGiB: 20 } }
  for (const cloud of [onVolumes, onDisks]) {
    const [problem] = (await draft([cloud])).plan.problems
    expect(problem?.message).toContain('room for 2 of 10 worker machines: each needs 20 GiB of storage')
  }
})

test('a plan that relies on an assumed GPU says so', async () => {
  const flavors = [SMALL, { ...SMALL, id: 'x', name: 'x', gpus: { count: 1, model: 'highmem' }, tags: ['assumed-gpu'] }]
  const { plan } = await draft([survey('a', 10, { flavors })], { flavor: { gpus: 1 } })
  expect(plan.problems).toContainEqual({
    severity: 'warning',
    message: 'worker in a would get x, whose resource "highmem" is only assumed to be a GPU',
    hint: expect.stringContaining("--set 'gpus=x 0'"),
  })
})

test('a kept volume needs no quota, and returns with its data', async () => {
  const kept = {
    ...survey('a', 10, { volumes: { ...VOLUMES, freeGiB: 2 } }),
    volumes: [{ name: 'lab.home', sizeGiB: 8 }],
  }
  expect((await draft([kept])).plan).toMatchObject({ volumes: [{ action: 'attach' }], problems: [] })
})

test("the image is checked against the context's software", async () => {
  const surveys = [survey('a', 10, { images: [stock('ubuntu-24.04')] })]
  const problemsOf = async (context: string) => JSON.stringify((await draft(surveys, { context })).plan.problems)
  expect(await problemsOf('muster/apptainer')).not.toContain('Slurm 23.11 lacks fixes')
  expect(await problemsOf('muster/slurm-head')).toContain('Slurm 23.11 lacks fixes')
})

test('a cloud whose machines are only processes refuses a context that installs packages', async () => {
  const refusal = {
    severity: 'error',
    message: expect.stringContaining('only processes, and cannot install apptainer'),
  }
  const problemsIn = async (driver: string) =>
    (await draft([{ ...survey('a', 10), driver }], { context: 'muster/apptainer' })).plan.problems
  expect(await problemsIn('process')).toContainEqual(expect.objectContaining(refusal))
  expect(await problemsIn('openstack')).not.toContainEqual(expect.objectContaining(refusal))
})

test('unknown contexts and parameters are refused', async () => {
  await expect(draft([survey('a', 10)], { context: 'my-worker' })).rejects.toMatchObject({ code: 'unknown-context' })
  const planned = await draft([survey('a', 10)], { context: 'muster/apptainer', parameters: { packages: 'jq' } })
  const random = { bytes: (count: number) => new Uint8Array(count) }
  await expect(packDraft(undefined, planned, { open: async () => '', random })).rejects.toMatchObject({
    hint: expect.stringContaining('"packages: [NAME'),
  })
})

test('the terms of a plan differ if what would be signed does', async () => {
  const terms = async (catalog: Partial<CloudCatalog>) => termsOf(await draft([survey('a', 10, catalog)]), undefined)
  expect(await terms({ quota: { instances: 99 } })).toBe(await terms({}))
  expect(await terms({ images: [stock('rocky-9')] })).not.toBe(await terms({}))
})

test('a cloud-config in place of the Slurm worker gets a warning', async () => {
  const files = new Map([
    ['./head', library('slurm-head')],
    ['./worker', '#cloud-config\npackages: [jq]\n'],
  ])
  const services = [HEAD, WORKER].map((service) => ({ ...service, context: `./${service.name}` }))
  const input = {
    name: 'lab',
    definition: { services, clouds: [{ name: 'a' }] },
    local: { surveys: [survey('a', 1)], files },
  }
  const { plan } = await draftDeployment(undefined, input, { now: 0 })
  expect(plan.problems).toMatchObject([{ message: expect.stringContaining('worker has no [slurm] section') }])
})

test.each([
  [[], 1, true],
  [['cpus'], 4, false],
  ['all', 4, false],
] as const)(
  'with only a catalog, as on the pages, and %j chosen, a tight quota gives workers %i CPUs',
  (chosen, cpus, isApplied) => {
    const { catalog } = survey('a', 10, { quota: { cpus: 4 } })
    const original = { name: 'lab', services: [HEAD, WORKER], clouds: [{ name: 'a' }], home: { volume: 'home' } }
    const { cluster, reduction } = fitDefinition(original, [{ cloud: 'a', catalog }], chosen)
    expect([cluster.services[1]?.flavor?.cpus, reduction]).toEqual([cpus, { sizes: { cpus: 1 }, isApplied }])
  },
)
