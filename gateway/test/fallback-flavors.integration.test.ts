// @module-tag ssh

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Cloud, Instance } from '@muster/clouds/cloud/cloud.ts'
import { CloudError } from '@muster/clouds/cloud/cloud-error.ts'
import { gatewayInstanceTags } from '@muster/clouds/cloud/gateway-names.ts'
import type { Volume } from '@muster/clouds/cloud/volumes.ts'
import { createProcessCloud } from '@muster/clouds/drivers/process/process-cloud.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { expect, onTestFinished, test } from 'vitest'
import type { GatewayDeps, GatewayEvent } from '../src/deps.ts'
import type { GatewayJob } from '../src/gateway-job.ts'
import { launchInstance } from '../src/remote/gateway-instance.ts'
import { startRun } from '../src/remote/gateway-run.ts'

const GATEWAY = 'gw0123456789'
const SITE = { gatewaySettings: {}, agentSettings: {}, forwardsPorts: false, isGatewayPublic: false }
const NO_HOST = { state: 'failed', failure: { code: 'capacity', message: 'No valid host was found' } } as const
const INTERRUPTED = new Error('the command was interrupted')

/** Like OpenStack, its cloud accepts every request, and a request cannot be repeated. An instance's ID is its flavor. */
function createGateway(...unavailable: readonly string[]) {
  const folder = mkdtempSync(join(tmpdir(), 'muster-gateway-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const soldOut = new Set(unavailable)
  const requested: string[] = []
  const released: string[] = []
  const instances = new Map<string, Instance>()
  const base = createProcessCloud({ folder, agentProgram: 'false', maxInstances: 0 }, systemClock)
  const cloud: Cloud = {
    ...base,
    traits: { ...base.traits, isCreateRepeatable: false },
    async create({ flavor: id, tags }) {
      const outcome = soldOut.has(id) ? NO_HOST : ({ state: 'running', failure: undefined } as const)
      requested.push(id)
      instances.set(id, { id, tags, addresses: [], createdAt: 0, ...outcome })
      return id
    },
    get: async (id) => instances.get(id),
    find: async ({ name }) => [...instances.values()].filter(({ tags }) => tags?.name === name),
    delete: async (id) => void instances.delete(id),
    release: async ({ name }) => void released.push(name),
  }
  const environment = { configFolder: folder, stateFolder: folder, childEnv: process.env }
  let generation = 0
  const deps = {
    emit: (_: GatewayEvent): void => undefined,
    environment,
    findShipped: async (_name: string, _architecture: string) => '/dev/null',
    clock: systemClock,
    random: { integer: (_limit: number) => (generation += 1) },
    signal: new AbortController().signal,
  }
  const fallbackFlavors: GatewayJob['fallbackFlavors'] = [{ id: 'b' }, { id: 'c' }]
  const job = { spec: { gateway: GATEWAY }, flavor: { id: 'a' }, fallbackFlavors, image: { id: 'debian' } }
  const record = { id: GATEWAY, cloudName: 'site', phase: 'planned' as const, hasCoordinator: true, hostKeys: [] }
  const run = startRun(deps as GatewayDeps, job as GatewayJob, record)
  return {
    cloud,
    job,
    record: run.record,
    soldOut,
    requested,
    released,
    instances,
    launch: (listed = [...instances.values()]) => launchInstance(run, cloud, SITE, { id: 'state' } as Volume, listed),
    /** The next request for this flavor is carried out, and then the command ends. */
    interruptAt(flavor: string) {
      const { create } = cloud
      cloud.create = async (request, signal) => {
        const id = await create(request, signal)
        if (id !== flavor) return id
        cloud.create = create
        throw INTERRUPTED
      }
    },
  }
}

test('a gateway whose instances fail for lack of capacity tries each flavor, and keeps only one instance', async () => {
  const { launch, soldOut, requested, instances } = createGateway('a', 'b', 'c')
  await expect(launch()).rejects.toMatchObject({ code: 'capacity', hint: expect.stringContaining('--gateway-flavor') })
  soldOut.delete('b')
  expect(await launch()).toBe('b')
  expect(requested).toEqual(['a', 'b', 'c', 'a', 'b'])
  expect([...instances.keys()]).toEqual(['b'])
})

test('any other error tries no other flavor', async () => {
  const { cloud, launch } = createGateway()
  const error = new CloudError('quota', 'Quota exceeded for cores')
  cloud.create = () => Promise.reject(error)
  await expect(launch()).rejects.toBe(error)
})

test('an interrupted launch finds its instance, although no list has it yet and a better flavor is back', async () => {
  const { launch, interruptAt, soldOut, requested, released, instances } = createGateway('a')
  interruptAt('b')
  await expect(launch()).rejects.toBe(INTERRUPTED)
  soldOut.clear()
  expect(await launch([])).toBe('b')
  expect(requested).toEqual(['a', 'b'])
  expect(released).not.toContain(instances.get('b')?.tags?.name)
})

test('an instance that is replaced releases its ports, and its successor has another name', async () => {
  const { launch, interruptAt, released, instances } = createGateway()
  const nameOfInstance = () => instances.get('a')?.tags?.name
  interruptAt('a')
  await expect(launch()).rejects.toBe(INTERRUPTED)
  const interrupted = nameOfInstance()
  await launch()
  const finished = nameOfInstance()
  const unknown = gatewayInstanceTags(GATEWAY, 99)
  await launch([{ ...NO_HOST, id: 'old', tags: unknown, addresses: [], createdAt: 0 }])
  expect(released).toEqual([interrupted, unknown.name, finished])
  expect(new Set([interrupted, finished, nameOfInstance()]).size).toBe(3)
})

test('a request that has created nothing releases its port, and is repeated for an instance that survives a stop', async () => {
  const { cloud, launch, released } = createGateway()
  const { create } = cloud
  cloud.create = async (request) => {
    expect(request).toMatchObject({ keepsDisk: true, isSpot: false, isPublic: false })
    cloud.create = create
    throw INTERRUPTED
  }
  await expect(launch()).rejects.toBe(INTERRUPTED)
  await launch()
  expect(released).toEqual([gatewayInstanceTags(GATEWAY, 1).name])
})

test('an interrupted launch is resumed with its host key, also while an older instance is deleted', async () => {
  const { launch, interruptAt, record, requested } = createGateway()
  interruptAt('a')
  await expect(launch()).rejects.toBe(INTERRUPTED)
  const { hostKeys } = record()
  await launch([{ ...NO_HOST, id: 'old', tags: gatewayInstanceTags(GATEWAY, 99), addresses: [], createdAt: 0 }])
  expect([requested, record().hostKeys]).toEqual([['a'], hostKeys])
})

test('an interrupted launch is not resumed once the user has chosen another image', async () => {
  const { job, launch, interruptAt, record } = createGateway()
  interruptAt('a')
  await expect(launch()).rejects.toBe(INTERRUPTED)
  job.image.id = 'ubuntu'
  await launch([])
  expect(record().launch).toMatchObject({ image: 'ubuntu', generation: 2 })
})
