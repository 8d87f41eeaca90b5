import { memoryCloud } from '@muster/cloud-agent/simulator/memory-cloud.ts'
import type { Cloud, Instance, InstanceTags } from '@muster/clouds/cloud/cloud.ts'
import { CloudError } from '@muster/clouds/cloud/cloud-error.ts'
import { gatewayInstanceTags, stateVolumeTags } from '@muster/clouds/cloud/gateway-names.ts'
import type { InfrastructureResource } from '@muster/clouds/cloud/infrastructure.ts'
import { volumeName } from '@muster/clouds/cloud/instance-name.ts'
import type { VolumeTags } from '@muster/clouds/cloud/volumes.ts'
import { removeGateway } from '@muster/gateway/remove-gateway.ts'
import { HOUR_MS } from '@muster/protocol/time/units.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'

const GATEWAY = 'gw0123456789'
const { signal } = new AbortController()

/** A gateway with a head that has the home volume, a worker, and an untagged machine of the user. */
async function createAccount() {
  const memory = memoryCloud()
  const { instances, volumes } = memory
  const addInstance = (id: string, tags: InstanceTags | undefined, change: Partial<Instance> = {}) =>
    instances.set(id, { id, tags, state: 'running', failure: undefined, addresses: [], createdAt: 0, ...change })
  const addVolume = async (tags: VolumeTags, instance: string) => {
    const id = await memory.cloud.volumes.create({ tags, sizeGiB: 1, flavor: '', image: '' }, signal)
    await memory.cloud.volumes.attach(id, instance, signal)
    return id
  }
  addInstance('gateway', gatewayInstanceTags(GATEWAY, 1))
  for (const name of ['head', 'worker']) addInstance(name, { name, agent: GATEWAY })
  addInstance('hers', undefined)
  const networks = new Set<InfrastructureResource>()
  const calls: string[] = []
  const api: Cloud = {
    ...memory.cloud,
    async delete(id) {
      if (instances.has(id)) calls.push(`delete ${instances.get(id)?.state} ${id}`)
      await memory.cloud.delete(id, signal)
    },
    release: async ({ name }) => void calls.push(`release ${name}`),
  }
  return {
    ...{ api, instances, volumes, networks, calls, addInstance, addVolume },
    home: await addVolume({ name: volumeName('home'), agent: GATEWAY, label: 'home' }, 'head'),
    async remove(change: Partial<Cloud> = {}) {
      const clock = createVirtualClock()
      const account = {
        cloud: 'site',
        api: { ...api, ...change },
        infrastructure: {
          list: async () => [...networks],
          delete: async (network: InfrastructureResource) => void networks.delete(network),
        },
      }
      const [kept] = await Promise.all([
        removeGateway({ clock, signal }, account, GATEWAY, () => undefined),
        clock.advance(HOUR_MS),
      ])
      return kept.map(({ id }) => id)
    },
  }
}

test('the gateway goes first, a machine with a volume is shut down before its deletion, and the volume is kept', async () => {
  const { instances, volumes, calls, home, addVolume, remove } = await createAccount()
  await addVolume(stateVolumeTags(GATEWAY, 'ada', 1), 'gateway')
  expect(await remove()).toEqual([home])
  expect(calls[0]).toBe('delete running gateway')
  expect(calls).toEqual(
    expect.arrayContaining(['delete stopped head', 'release head', 'delete running worker', 'release worker']),
  )
  expect([[...instances.keys()], volumes.existing().map(({ id }) => id)]).toEqual([['hers'], [home]])
})

test('the removal waits for a slow shutdown, and does without one that the cloud refuses', async () => {
  const slow = await createAccount()
  const states = ['running', 'stopping', 'stopped'] as const
  let polls = 0
  await slow.remove({
    stop: async (id) =>
      void slow.addInstance(id, slow.instances.get(id)?.tags, { state: states[polls++] ?? 'stopped' }),
  })
  expect(slow.calls).toContain('delete stopped head')
  const refusing = await createAccount()
  await refusing.remove({ stop: () => Promise.reject(new CloudError('denied', 'not allowed')) })
  expect(refusing.calls).toContain('delete running head')
})

test("a kept volume stays attached to the user's own machine, but the state volume is taken from it", async () => {
  const { volumes, addVolume, remove } = await createAccount()
  const data = await addVolume({ name: volumeName('data'), agent: GATEWAY, label: 'data' }, 'hers')
  await addVolume(stateVolumeTags(GATEWAY, 'ada', 1), 'hers')
  await remove()
  expect(volumes.existing()).toMatchObject([
    { attachments: [] },
    { id: data, attachments: [{ instance: 'hers', state: 'attached' }] },
  ])
})

test('the removal fails if machines keep appearing', async () => {
  const { instances, remove } = await createAccount()
  const [gateway] = instances.values()
  await expect(remove({ list: async () => (gateway ? [gateway] : []) })).rejects.toMatchObject({ code: 'not-removed' })
})

test.each(['instance', 'machine', 'state volume', 'network'])(
  'a last %s is removed, and nothing of another gateway',
  async (left) => {
    const { instances, volumes, networks, home, addInstance, addVolume, remove } = await createAccount()
    for (const id of ['head', 'worker', 'gateway']) instances.delete(id)
    const addNetwork = (gateway: string) => networks.add({ kind: 'network', id: gateway, name: gateway, gateway })
    addNetwork('gw00000000aa')
    if (left === 'instance') addInstance('gateway', gatewayInstanceTags(GATEWAY, 1))
    if (left === 'machine') addInstance('worker', { name: 'worker', agent: GATEWAY })
    if (left === 'state volume') await addVolume(stateVolumeTags(GATEWAY, 'ada', 1), 'hers')
    if (left === 'network') addNetwork(GATEWAY)
    await remove()
    const remaining = [...instances.values(), ...volumes.existing(), ...networks]
    expect(remaining.map(({ id }) => id)).toEqual(['hers', home, 'gw00000000aa'])
  },
)

test('a deletion that the cloud accepts and then drops is repeated', async () => {
  const { api, instances, volumes, addVolume, remove } = await createAccount()
  const state = await addVolume(stateVolumeTags(GATEWAY, 'ada', 1), 'gateway')
  const requested = new Set<string>()
  const droppingFirst = (send: Cloud['delete']) => async (id: string) =>
    requested.has(id) ? await send(id, signal) : void requested.add(id)
  // Lists may omit what is being deleted, so only a request by ID confirms that it is gone.
  const omitting = <T extends { id: string }>(all: readonly T[]) => all.filter(({ id }) => !requested.has(id))
  await remove({
    list: async () => omitting(await api.list(signal)),
    delete: droppingFirst(api.delete),
    volumes: {
      ...api.volumes,
      list: async () => omitting(await api.volumes.list(signal)),
      delete: droppingFirst(api.volumes.delete),
    },
  })
  expect([...instances.keys()]).toEqual(['hers'])
  expect(volumes.existing().map(({ id }) => id)).not.toContain(state)
})

test('every machine of a large cluster is deleted', async () => {
  const { instances, addInstance, remove } = await createAccount()
  for (let slot = 0; slot < 140; slot++) addInstance(`worker-${slot}`, { name: `worker-${slot}`, agent: GATEWAY })
  await remove()
  expect([...instances.keys()]).toEqual(['hers'])
})

test('a machine that never shuts down is deleted, but none whose shutdown is interrupted', async () => {
  const { instances, remove } = await createAccount()
  const interrupted = new DOMException('Ctrl-C', 'AbortError')
  await expect(remove({ stop: () => Promise.reject(interrupted) })).rejects.toBe(interrupted)
  expect(instances.has('head')).toBe(true)
  await remove({ stop: async () => undefined })
  expect(instances.has('head')).toBe(false)
})

test('a destroyed instance that the cloud still lists counts as gone', async () => {
  const { api, instances, home, remove } = await createAccount()
  const destroyed = [...instances.values()].map((one) => ({ ...one, id: `old ${one.id}`, isDestroyed: true }))
  expect(await remove({ list: async () => [...destroyed, ...(await api.list(signal))] })).toEqual([home])
})

test('a kept volume is detached from its deleted machine, also if that takes several requests', async () => {
  const { api, home, remove } = await createAccount()
  const attached = await api.volumes.get(home, signal)
  let requests = 0
  const get: Cloud['volumes']['get'] = async (id) => (requests < 2 ? attached : await api.volumes.get(id, signal))
  await remove({ volumes: { ...api.volumes, get, detach: async () => void requests++ } })
  expect(requests).toBe(2)
})
