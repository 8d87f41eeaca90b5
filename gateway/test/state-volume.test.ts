import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import type { Cloud, Instance } from '@muster/clouds/cloud/cloud.ts'
import { gatewayInstanceTags, ownTag } from '@muster/clouds/cloud/gateway-names.ts'
import type { Volume } from '@muster/clouds/cloud/volumes.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { expect, onTestFinished, test } from 'vitest'
import { backupPaths, type GatewayRecord } from '../src/access/gateway-records.ts'
import type { GatewayDeps } from '../src/deps.ts'
import type { GatewayJob } from '../src/gateway-job.ts'
import { checkLostState } from '../src/remote/gateway-backups.ts'
import { attachVolume, ensureVolume } from '../src/remote/gateway-instance.ts'
import { startRun } from '../src/remote/gateway-run.ts'
import { chooseVolume, decideInstance, lastingHostKeys, type Survey, surveyGateway } from '../src/remote/survey.ts'

const ID = 'gw0123456789'
const LAUNCHED = {
  hostKeys: ['key'],
  launch: { id: 'vm', generation: 1, flavor: '', image: '', architecture: 'x64' } as const,
}

function createLaptop(resources: readonly object[] = []) {
  const folder = mkdtempSync(join(tmpdir(), 'muster-gateway-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const environment = { configFolder: folder, stateFolder: folder }
  const deps = {
    environment,
    clock: { ...systemClock, sleep: async () => undefined },
    random: systemRandom,
    signal: AbortSignal.any([]),
    emit: () => undefined,
  } as unknown as GatewayDeps
  const job = {
    ...{ spec: { gateway: ID }, cloudName: 'site', owner: 'ada', coordinator: { type: 'own' } },
    ...{ flavor: { id: 'small' }, image: { id: 'debian' }, infrastructure: { list: async () => resources } },
  } as unknown as GatewayJob
  const record = { id: ID, cloudName: 'site', phase: 'planned', hasCoordinator: true } as GatewayRecord
  return { deps, job, run: startRun(deps, job, record) }
}

test.each([
  ['was just created', undefined, ['volume']],
  ['has held the state', { id: 'volume', state: 'failed' } as Volume, []],
])('a failed state volume that %s is deleted only if it is new', async (_, existing, expected) => {
  const { run } = createLaptop()
  const deleted: string[] = []
  const volumes = {
    find: async () => [],
    create: async () => 'volume',
    get: async () => ({ state: 'failed' }),
    delete: async (id: string) => deleted.push(id),
  }
  await expect(ensureVolume(run, { volumes } as unknown as Cloud, existing)).rejects.toThrow('has failed')
  expect(deleted).toEqual(expected)
})

test('a gateway that has machines does not start afresh without a backup', async () => {
  const { deps, job } = createLaptop()
  await checkLostState(deps, job, { hasMachines: false } as Survey)
  await expect(checkLostState(deps, job, { hasMachines: true } as Survey)).rejects.toThrow('has no backup')
})

test.each([
  [{ gateway: ID, kind: 'network' }, true],
  [{ gateway: ID, kind: 'image' }, false],
  [{ gateway: 'gwffffffffff', kind: 'network' }, false],
])('a backup is retired only if nothing is left of its gateway: %j', async (resource, isKept) => {
  const { deps, job } = createLaptop([resource])
  const { sealed, retired } = backupPaths(deps, ID)
  mkdirSync(dirname(sealed), { recursive: true })
  writeFileSync(sealed, 'backup')
  await checkLostState(deps, job, { hasMachines: false } as Survey)
  expect([existsSync(sealed), existsSync(retired)]).toEqual([isKept, !isKept])
})

test('a state volume whose response was lost is not created again', async () => {
  const volumes = { find: async () => [{ id: 'first' }], get: async (id: string) => ({ id, state: 'ready' }) }
  expect(await ensureVolume(createLaptop().run, { volumes } as unknown as Cloud, undefined)).toMatchObject({
    id: 'first',
  })
})

test.each([
  ['is gone', undefined, ['old']],
  ['is destroyed', { isDestroyed: true }, ['old']],
  ['exists', { state: 'stopped' }, []],
])('the state volume is taken from an instance only if that is gone: it %s', async (_, holder, expected) => {
  const detached: string[] = []
  const done = new Error('attached')
  const volumes = {
    get: async () => ({ attachments: [{ instance: 'old' }, { instance: '' }] }),
    detach: async (_id: string, instance: string) => detached.push(instance),
    attach: () => Promise.reject(done),
  }
  const cloud = { volumes, get: async () => holder } as unknown as Cloud
  await expect(attachVolume(createLaptop().run, cloud, 'volume', 'new')).rejects.toBe(done)
  expect(detached).toEqual(expected)
})

const volume = (id: string, createdAt: number, instance?: string) =>
  ({ id, createdAt, state: 'ready', attachments: instance ? [{ instance }] : [] }) as unknown as Volume
const instance = (id: string, state = 'running') => ({ id, state, tags: gatewayInstanceTags(ID, 1) }) as Instance

test('of several state volumes, the one with the state is the attached, else the remembered, else the oldest', () => {
  const detached = [volume('remembered', 2), volume('oldest', 1)]
  expect([
    chooseVolume([...detached, volume('attached', 3, 'vm')], 'remembered'),
    chooseVolume(detached, 'remembered'),
    chooseVolume([{ ...volume('deleted', 0), state: 'ending' }, ...detached], undefined),
  ]).toMatchObject(['attached', 'remembered', 'oldest'].map((id) => ({ id })))
})

test("a gateway's resources are those with its own tag, even if no list shows them", async () => {
  const others = [ID, ownTag('gwffffffffff')].map((agent) => ({ ...volume(agent, 0, agent), tags: { agent } }))
  const listing = (unlisted: object) => ({ list: async () => others, get: async () => unlisted })
  const state = { ...volume('state', 1, 'vm'), tags: { agent: ownTag(ID) } }
  const cloud = { ...listing(instance('vm')), volumes: listing(state) } as unknown as Cloud
  const record = { hostKeys: [], volume: { generation: 1, id: 'state' } }
  expect(await surveyGateway(cloud, ID, record, AbortSignal.any([]))).toMatchObject({
    volume: { id: 'state' },
    instances: [{ id: 'vm' }],
    hasMachines: true,
  })
})

test.each([
  ['is stopped', volume('state', 0), [instance('vm', 'stopped')], { action: 'start' }],
  ['is in an unknown state', volume('state', 0), [instance('vm', 'unknown')], { action: 'use' }],
  ['has a duplicate', volume('state', 0, 'used'), [instance('vm'), instance('used')], { instance: { id: 'used' } }],
  ['has been set up again elsewhere', volume('newer', 0), [instance('other')], { action: 'locked-out' }],
  ['may have an unlisted volume', undefined, [instance('vm'), instance('other')], { action: 'locked-out' }],
])('a gateway that %s is not rebuilt', (_, state, instances, decision) => {
  const record = { ...LAUNCHED, volume: { generation: 1, id: 'state' } }
  expect(decideInstance(ID, record, { volume: state, instances, hasMachines: false })).toMatchObject(decision)
})

test('a new state volume is remembered, and is used only once it is ready and attached', async () => {
  const { run } = createLaptop()
  const attachment = (state: string) => ({ attachments: [{ instance: 'vm', state, access: { path: state } }] })
  const reports = [{ state: 'creating' }, { state: 'ready' }, attachment('attaching'), attachment('attached')]
  const volumes = { find: async () => [], create: async () => 'new', get: async () => reports.shift() }
  const cloud = { volumes } as unknown as Cloud
  expect(await ensureVolume(run, cloud, undefined)).toEqual({ state: 'ready' })
  expect(run.record().volume?.id).toBe('new')
  expect(await attachVolume(run, cloud, 'new', 'vm')).toEqual({ path: 'attached' })
})

test("neither another gateway's machines nor those that are being deleted count as a gateway's", async () => {
  const listed = [
    instance('vm'),
    { ...instance('theirs'), tags: { agent: 'gwffffffffff' } },
    { ...instance('deleted', 'ending'), tags: { agent: ID } },
  ]
  const cloud = { list: async () => listed, get: async () => listed[0], volumes: { list: async () => [] } }
  expect(await surveyGateway(cloud as unknown as Cloud, ID, LAUNCHED, AbortSignal.any([]))).toMatchObject({
    instances: [{ id: 'vm' }],
    hasMachines: false,
  })
})

test('the host key from the user-data does not outlast its launch', () => {
  const launch = { ...LAUNCHED.launch, hostKey: { privateKey: '', publicKey: 'one-time' } }
  expect(lastingHostKeys({ hostKeys: ['key', 'one-time'], launch })).toEqual(['key'])
})

const OLDER = { ...instance('older'), tags: gatewayInstanceTags(ID, 0) }

test.each([
  ['is being deleted', volume('state', 0), [instance('vm', 'ending')], { action: 'rebuild' }],
  ['has failed', volume('state', 0), [instance('vm', 'failed')], { action: 'rebuild' }],
  ['is stopping', volume('state', 0), [instance('vm', 'stopping')], { action: 'start' }],
  ['has a twin', volume('state', 0), [instance('twin'), instance('vm')], { instance: { id: 'vm' } }],
  ['has a predecessor', volume('state', 0, 'older'), [OLDER, instance('vm')], { instance: { id: 'vm' } }],
  ['has lost its volume', undefined, [instance('vm')], { action: 'rebuild' }],
  ['is gone with its volume', undefined, [], { action: 'rebuild' }],
])('the decision for a gateway with machines whose instance %s', (_, state, instances, decision) => {
  const record = { ...LAUNCHED, volume: { generation: 1, id: 'state' } }
  expect(decideInstance(ID, record, { volume: state, instances, hasMachines: true })).toMatchObject(decision)
})
