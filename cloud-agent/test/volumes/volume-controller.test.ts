import type { ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import type { VolumeSpec } from '@muster/protocol/wire/clusters/volumes.ts'
import { expect, onTestFinished, test } from 'vitest'
import { FOREIGN_VOLUME, foreignVolumes } from '../../simulator/foreign-resources.ts'
import { CLOUD_OWNER, VolumeWorld } from '../../simulator/volume-world.ts'
import { NO_LIMIT } from '../../src/lifecycle/limits.ts'

const GUEST = `acc_${'1'.repeat(26)}`
const HOME = { name: 'home', sizeGiB: 10 }
const head = (...volumes: VolumeSpec[]): ClusterService[] => [
  { name: 'head', kind: 'singleton', ...(volumes.length === 0 ? {} : { volumes }) },
]

/** A world in which `lab` runs with its volume. */
async function withLab(owner = CLOUD_OWNER, world = new VolumeWorld()) {
  onTestFinished(() => expect(world.violations).toEqual([]))
  world.deploy('lab', head(HOME), { owner })
  await world.until('a formatted volume', () => world.files.size === 1)
  return world
}

const problemsOf = (world: VolumeWorld, id: string) =>
  world.volumes.conditionsOf(`clu_${id}`).map(({ message }) => message)
const volumesOf = (world: VolumeWorld, id: string) => world.storageOf(world.members(id)[0])?.volumes

test('a volume is new only until its machine has seen a filesystem, and its owner sees each step', async () => {
  const world = await withLab()
  expect(volumesOf(world, 'lab')).toEqual([
    {
      id: expect.any(String),
      name: 'home',
      mount: '/srv/home',
      sizeGiB: 10,
      isNew: false,
      source: { type: 'device', serial: 'volume-1' },
    },
  ])
  expect(world.volumes.reports()).toMatchObject([{ name: 'lab.home', state: 'in-use', machine: 'head-0' }])
  world.deploy('lab', head({ ...HOME, sizeGiB: 30 }))
  await world.run(1)
  world.deploy('lab', head({ ...HOME, sizeGiB: 5 }))
  await world.run(1)
  expect(volumesOf(world, 'lab')).toMatchObject([{ sizeGiB: 30 }])
  expect(world.events).toEqual([
    'Volume lab.home was created with 10 GiB',
    'Volume lab.home is attached to head-0',
    'Volume lab.home has grown to 30 GiB',
  ])
})

test("a service's volumes and machines all end up in one zone, also when a volume is added later", async () => {
  const world = new VolumeWorld()
  world.storage.zones = ['a', 'b', 'c']
  world.deploy('lab', head(HOME, { name: 'data', sizeGiB: 1 }))
  world.deploy('old', head())
  await world.until('both heads', () => world.files.size === 2 && world.members('old').length === 1)
  world.deploy('old', head(HOME))
  await world.until('the added volume', () => world.files.size === 3)
  expect(world.volumes.reports().map(({ name, zone }) => `${name} ${zone}`)).toEqual([
    'lab.home a',
    'lab.data a',
    'old.home z',
  ])
})

test('an agent without its journal finds the volumes by their tags, and neither creates nor formats any', async () => {
  const world = await withLab()
  world.deploy('old', head(HOME), { owner: GUEST })
  await world.until('the second volume', () => world.files.size === 2)
  world.terminate('old')
  await world.run(5)
  const before = volumesOf(world, 'lab')
  world.loseJournal()
  await world.run(10)
  expect([world.storage.all.size, volumesOf(world, 'lab')]).toEqual([2, before])
  expect(world.volumes.reports()).toMatchObject([
    { name: 'lab.home', account: CLOUD_OWNER, state: 'in-use', machine: 'head-0' },
    { name: 'old.home', account: GUEST, state: 'kept' },
  ])
  expect([...world.volumes.records().values()].map(({ isNew }) => isNew)).toEqual([false, false])
})

test('if the cloud hides a volume from an agent without its journal, its owner learns which one has the data', async () => {
  const world = await withLab()
  world.terminate('lab')
  await world.run(5)
  const [[id, original] = []] = world.storage.all
  const { tags } = original ?? {}
  Object.assign(original ?? {}, { tags: { ...tags, agent: 'hidden' } })
  world.loseJournal()
  world.deploy('lab', head(HOME), { id: 'again' })
  await world.until('an empty volume', () => world.files.size === 2)
  Object.assign(original ?? {}, { tags })
  await world.run(5)
  expect(world.volumes.reports().find(({ providerId }) => providerId === id)).toMatchObject({
    state: 'duplicate',
    problem: expect.stringContaining('may hold your data'),
  })
})

test("no deployment reaches another account's volume, by its name or with use", async () => {
  const world = await withLab()
  world.terminate('lab')
  world.deploy('thief', head({ name: 'loot', use: 'lab.home' }), { owner: GUEST })
  await world.run(15)
  expect(problemsOf(world, 'thief')).toEqual([expect.stringContaining('has none of yours with that name')])
  expect(world.members('thief')).toEqual([])
  world.deploy('lab', head(HOME), { id: 'namesake', owner: GUEST })
  await world.run(10)
  expect(volumesOf(world, 'namesake')).toMatchObject([{ source: { serial: 'volume-2' } }])
  expect(world.files.get('volume-1')?.size).toBe(1)
})

test('one cluster at a time has a volume, and the next gets it once the machine is gone', async () => {
  const world = await withLab()
  world.deploy('next', head({ name: 'data', use: 'lab.home' }))
  await world.run(10)
  expect(problemsOf(world, 'next')).toEqual([expect.stringContaining('is in use by head of the cluster lab')])
  world.isMountBusy = true
  world.deploy('lab', head())
  await world.run(10)
  expect(problemsOf(world, 'next')).toEqual([expect.stringContaining('stays with head-0 of the cluster lab until')])
  expect(world.members('next')).toEqual([])
  world.terminate('lab')
  await world.until('the next cluster', () => world.files.get('volume-1')?.size === 2)
  expect([problemsOf(world, 'next'), volumesOf(world, 'next')]).toMatchObject([[], [{ name: 'data', isNew: false }]])
})

test('a volume that is removed from the definition is detached once it is unmounted, and can come back', async () => {
  const world = await withLab()
  const attachments = world.storage.all.get('volume-1')?.attachments
  const [machine] = world.members('lab')
  // A machine cannot give up a volume that it is meant to have.
  if (machine !== undefined) world.volumes.confirmReleased(machine, [...world.volumes.records().keys()])
  world.isMountBusy = true
  world.deploy('lab', head())
  await world.run(10)
  expect([attachments?.size, world.volumes.reports()]).toMatchObject([
    1,
    [{ state: 'kept', machine: 'head-0', problem: expect.stringContaining('until it is unmounted there') }],
  ])
  world.isMountBusy = false
  await world.run(1)
  expect([attachments?.size, world.storageOf(machine)?.removed]).toEqual([0, []])
  expect(Object.keys(world.volumes.reports()[0] ?? {}).filter((key) => /machine|problem/.test(key))).toEqual([])
  world.deploy('lab', head(HOME))
  await world.run(1)
  expect([world.members('lab')[0]?.name, volumesOf(world, 'lab')]).toMatchObject([machine?.name, [{ isNew: false }]])
})

test('a volume moves to another service of its cluster without a new machine', async () => {
  const world = await withLab()
  const [machine] = world.members('lab')
  world.deploy('lab', [...head(), { name: 'store', kind: 'singleton', volumes: [HOME] }])
  await world.until('the other service', () => world.files.get('volume-1')?.size === 2)
  expect(world.members('lab')[0]?.name).toBe(machine?.name)
})

test('a volume that someone has attached to another machine is left there', async () => {
  const world = await withLab()
  world.terminate('lab')
  await world.run(5)
  const rescue = world.machines.create({ name: 'rescue', agent: 'none' }, world.clock.now())
  world.storage.all.get('volume-1')?.attachments.set(rescue, 'attached')
  await world.run(2)
  expect(() => world.deleteVolume('lab.home')).toThrow(`is attached to instance ${rescue}`)
  world.deploy('lab', head(HOME), { id: 'again' })
  await world.run(10)
  expect(problemsOf(world, 'again')).toEqual([expect.stringContaining(`is attached to instance ${rescue}`)])
  world.storage.all.get('volume-1')?.attachments.clear()
  await world.until('the volume', () => world.files.get('volume-1')?.size === 2)
})

test('a volume that was deleted at the provider is replaced with an empty one only after its owner says so', async () => {
  const world = await withLab()
  Object.assign(world.storage.all.get('volume-1') ?? {}, { state: 'gone' })
  world.machines.delete(world.members('lab')[0]?.instance ?? '', world.clock.now())
  await world.run(30)
  expect(problemsOf(world, 'lab')).toEqual([expect.stringContaining('was deleted outside of Muster')])
  expect([world.storage.all.size, world.members('lab')]).toEqual([1, []])
  world.deleteVolume('lab.home')
  await world.until('a new volume', () => world.files.has('volume-2'))
})

test('a volume in use cannot be deleted, but one that was removed from the definition can', async () => {
  const world = await withLab()
  expect(() => world.deleteVolume('lab.home')).toThrow('lab.home is in use by the cluster lab')
  world.terminate('lab')
  expect(() => world.deleteVolume('lab.home')).toThrow('lab.home is still attached to head-0')
  world.deploy('lab', head())
  world.deleteVolume('lab.home')
  await world.until('the deletion', () => world.volumes.reports().length === 0)
  expect([world.storage.existing(), world.members('lab').length]).toEqual([[], 1])
})

test("a guest's volumes count against the limits, also when they are kept, and never grow beyond them", async () => {
  const world = await withLab(GUEST)
  world.guestAllowance = { ...NO_LIMIT, storageGiB: 25 }
  world.terminate('lab')
  for (const name of ['one', 'two']) world.deploy(name, head(HOME), { owner: GUEST })
  await world.run(10)
  world.deploy('one', head({ ...HOME, sizeGiB: 16 }), { owner: GUEST })
  await world.run(2)
  expect([...problemsOf(world, 'one'), ...problemsOf(world, 'two')]).toEqual([
    'volume one.home cannot grow to 16 GiB: the owner of this cloud allows you 25 GiB of volumes, and this would make 26 GiB',
    'volume two.home cannot be created: the owner of this cloud allows you 25 GiB of volumes, and this would make 30 GiB',
  ])
  expect([world.storage.existing().map(({ sizeGiB }) => sizeGiB), world.volumes.storageByUser().get(GUEST)]).toEqual([
    [10, 10],
    20,
  ])
})

test("the cloud's owner can delete a guest's volume once no machine has it, and the guest is told", async () => {
  const world = await withLab(GUEST)
  expect(() => world.deleteVolume('lab.home', 'cloud-owner')).toThrow('lab.home is attached to head-0')
  world.guestAllowance = undefined
  world.machines.isImageBroken = true
  world.machines.delete(world.members('lab')[0]?.instance ?? '', world.clock.now())
  await world.run(5)
  world.deleteVolume('lab.home', 'cloud-owner')
  await world.run(2)
  expect([world.storage.existing(), problemsOf(world, 'lab')]).toEqual([
    [],
    [expect.stringContaining("deleted by the cloud's owner")],
  ])
  world.terminate('lab')
  await world.until('no record', () => world.volumes.reports().length === 0)
})

test("a volume's cost goes to its cluster, and to its account's spending even after the cluster is deleted", async () => {
  const world = new VolumeWorld()
  // 0.10 EUR an hour for 10 GiB.
  world.storage.price = 7.3
  await withLab(GUEST, world)
  await world.run(125)
  world.terminate('lab')
  await world.run(120)
  expect(world.volumes.reports()).toMatchObject([{ state: 'kept', price: { amount: 73, currency: 'EUR' } }])
  expect(world.state.spending.get(GUEST)?.sums['EUR']).toBeCloseTo(0.4, 2)
  expect(world.state.costs.get('clu_lab')?.[0]?.services[0]?.money[0]?.amount).toBeCloseTo(0.2, 2)
})

test("the cloud's refusal is reported and retried with a backoff, and no machine launches meanwhile", async () => {
  const world = new VolumeWorld({ isCreateRepeatable: false })
  world.storage.quotaGiB = 5
  world.deploy('lab', head(HOME))
  await world.run(10)
  expect(problemsOf(world, 'lab')).toEqual(['volume lab.home cannot be created: The account is limited to 5 GiB'])
  expect([world.events.length, world.machines.machines.size]).toEqual([1, 0])
  expect(world.steps).toBeLessThan(80)
  world.deploy('lab', head({ ...HOME, sizeGiB: 5 }))
  await world.run(0.25)
  expect([problemsOf(world, 'lab'), world.storage.existing().length]).toEqual([[], 1])
})

test('a cloud that keeps accepting and then dropping a request to grow is reported', async () => {
  const faults = { droppedChanges: 0, changeDelayMs: 5_000 }
  const world = await withLab(CLOUD_OWNER, new VolumeWorld({ faults }))
  faults.droppedChanges = 1
  world.deploy('lab', head({ ...HOME, sizeGiB: 30 }))
  await world.until('the problem', () => problemsOf(world, 'lab').length > 0)
  expect(problemsOf(world, 'lab')).toEqual([expect.stringContaining('cannot grow to 30 GiB: the cloud has accepted')])
  await world.run(10)
  expect(world.events.filter((event) => event.includes('cannot grow'))).toHaveLength(1)
  faults.droppedChanges = 0
  await world.run(2)
  expect([problemsOf(world, 'lab'), volumesOf(world, 'lab')]).toMatchObject([[], [{ sizeGiB: 30 }]])
})

test('nothing is created or deleted while the journal cannot be written', async () => {
  const world = await withLab()
  world.terminate('lab')
  await world.run(5)
  world.isDiskFull = true
  world.deploy('next', head(HOME))
  expect(() => world.deleteVolume('lab.home')).toThrow('not writable')
  await world.run(5)
  expect(world.storage.existing()).toHaveLength(1)
  world.isDiskFull = false
  await world.until('the next volume', () => world.files.size === 2)
})

test.each([
  [true, 'volume', { type: 'volume', volume: 'home' }, [{ isShared: true, isNew: false }]],
  [false, 'server', { type: 'client', service: 'head' }, []],
])(
  'workers get the home from the cloud if it can share it (%s), and else from the head',
  async (isShareable, ofHead, home, volumes) => {
    const world = new VolumeWorld()
    world.storage.isShareable = isShareable
    world.deploy('lab', [...head(HOME, { name: 'secrets', sizeGiB: 1 }), { name: 'worker', kind: 'scalable' }], {
      home: 'home',
    })
    await world.run(10)
    expect(world.storageOf(world.members('lab', 'worker')[0])).toMatchObject({ isComplete: true, home, volumes })
    expect(world.storageOf(world.members('lab')[0])?.home?.type).toBe(ofHead)
    expect(world.storage.all.get('volume-2')?.attachments.size).toBe(1)
  },
)

test('only the machine that has a volume can report that it has released it', async () => {
  const world = await withLab()
  world.deploy('other', head())
  await world.until('a second head', () => world.members('other').length === 1)
  const [id = ''] = world.volumes.records().keys()
  world.isMountBusy = true
  world.deploy('lab', head())
  await world.run(1)
  for (const own of world.members('lab')) {
    for (const impostor of [
      { ...own, instance: 'vm-other' },
      { ...own, cluster: 'clu_other' },
    ])
      world.volumes.confirmReleased(impostor, [id])
  }
  await world.run(1)
  expect(world.storage.existing()).toMatchObject([{ attachments: [{ state: 'attached' }] }])
})

test.each([
  { type: 'duplicate-agent', isPresent: true },
  { type: 'account', account: { id: 'somebody else', region: undefined } },
] as const)('no volume is deleted after the event $type', async (event) => {
  const world = await withLab()
  world.deploy('lab', head())
  await world.until('a detached volume', () => world.storage.existing()[0]?.attachments.length === 0)
  world.dispatch(event)
  world.deleteVolume('lab.home')
  await world.run(0.25)
  expect(world.storage.existing()).toMatchObject([{ state: 'ready' }])
})

test('a volume whose create response was lost is not confused with a copy that another agent has tagged', async () => {
  const world = new VolumeWorld({ faults: { lostResponses: 1, listDelayMs: 60_000 }, isCreateRepeatable: false })
  const { find } = world.storage.driver
  const [foreign] = foreignVolumes(undefined)
  Object.assign(world.storage.driver, {
    find: async (name: string, signal: AbortSignal) => [
      { ...foreign, tags: { ...FOREIGN_VOLUME, name } },
      ...(await find(name, signal)),
    ],
  })
  world.loseJournal()
  await withLab(CLOUD_OWNER, world)
  expect([...world.volumes.records().values()]).toMatchObject([{ volume: { id: 'volume-1' } }])
})

test("a volume is not taken for lost because another account's credentials cannot find it", async () => {
  const world = await withLab()
  world.account = 'somebody else'
  world.storage.all.clear()
  await world.run(2)
  expect([...world.volumes.records().values()]).toMatchObject([{ phase: 'ready' }])
})

test('only the machine that has a new volume can report that it has formatted it', async () => {
  const world = new VolumeWorld()
  const { volumes } = world
  const { confirmFormatted } = volumes
  volumes.confirmFormatted = (machine, ids) => confirmFormatted({ ...machine, instance: 'vm-other' }, ids)
  await withLab(CLOUD_OWNER, world)
  expect(volumesOf(world, 'lab')).toMatchObject([{ isNew: true }])
})

test('a volume is not taken for lost because somebody has removed its tags', async () => {
  const world = await withLab()
  Object.assign(world.storage.all.get('volume-1') ?? {}, { tags: { name: '', agent: '', label: '' } })
  await world.run(5)
  expect([...world.volumes.records().values()]).toMatchObject([{ phase: 'ready' }])
})
