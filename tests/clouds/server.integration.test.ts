import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { CreateRequest } from '@muster/clouds/cloud/cloud.ts'
import { gatewayInstanceTags, stateVolumeTags } from '@muster/clouds/cloud/gateway-names.ts'
import { instanceName, volumeName } from '@muster/clouds/cloud/instance-name.ts'
import { createServerClient, exchangeAtSocket } from '@muster/clouds/drivers/own/server-client.ts'
import { createServerCloud } from '@muster/clouds/drivers/own/server-cloud.ts'
import { createServerInfrastructure } from '@muster/clouds/drivers/own/server-infrastructure.ts'
import { removeGateway } from '@muster/gateway/remove-gateway.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { MAX_HOSTED_INSTANCES } from '@muster/protocol/wire/hosts/hosting.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { HostError } from '@muster/vm-agent/host/host-error.ts'
import type { InstanceRuntime } from '@muster/vm-agent/host/instance-runtime.ts'
import { handleServerRequest, type ServerDeps } from '@muster/vm-agent/host/server/server-requests.ts'
import { reconcileInstance, runServer } from '@muster/vm-agent/host/server/server-service.ts'
import { openServerStore, requireNoHead } from '@muster/vm-agent/host/server/server-store.ts'
import { expect, onTestFinished, test } from 'vitest'
import { until } from '../until.ts'

const GATEWAY = 'gw0123456789'
const SPEC = { gateway: GATEWAY, hasCoordinator: true, isOpen: true, sshFrom: ['0.0.0.0/0'], mayCopyCredential: false }
const HOME = { name: volumeName('home'), agent: GATEWAY, label: 'home' }
const signal = AbortSignal.any([])

/** A server whose containers are entries of a map. Its service takes one step after each request. */
async function createServer() {
  const root = mkdtempSync(join(tmpdir(), 'muster-server-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const containers = new Map<string, boolean>()
  const faults = { cannotStart: false, firewallCommands: [] as string[], isBlocked: false }
  const runtime: Partial<InstanceRuntime> = {
    list: async () => Array.from(containers, ([name, isRunning]) => ({ name, isRunning, isOutdated: false })),
    create: async ({ name }) => void containers.set(name, false),
    async start(name) {
      if (faults.cannotStart) throw new HostError('host-failed', 'The port is in use')
      containers.set(name, true)
    },
    stop: async (name) => void containers.set(name, false),
    delete: async (name) => void containers.delete(name),
  }
  const deps: ServerDeps = {
    clock: systemClock,
    store: openServerStore(root),
    runtime: runtime as InstanceRuntime,
    machine: {
      describe: async () => ({
        id: 'id',
        name: 'server',
        address: '10.0.0.7',
        cpus: 2,
        memoryMiB: 4096,
        architecture: 'x86_64',
      }),
      survey: async () => ({
        steps: [],
        problems: [],
        takenPorts: [],
        isCurrent: true,
        firewallCommands: faults.firewallCommands,
      }),
      install: async () => undefined,
      uninstall: async () => undefined,
    },
  }
  const call = createServerClient(async (request) => {
    const response = await handleServerRequest(deps, JSON.stringify(request), true)
    for (const instance of (await deps.store.read()).instances) await reconcileInstance(deps, instance, signal)
    return JSON.stringify(response)
  })
  const api = createServerCloud(call)
  const infrastructure = createServerInfrastructure({
    call,
    random: createSeededRandom(1),
    address: undefined,
    isBlocked: async () => faults.isBlocked,
  })
  await infrastructure.create(SPEC, () => undefined, signal)
  const launch = (tags: CreateRequest['tags']) =>
    api.create(
      { tags, flavor: 'container-1g', isPublic: true, userData: new Secret('join token') } as CreateRequest,
      signal,
    )
  const launchHead = (generation: number) =>
    launch({ name: instanceName('lab', { service: 'head', cloud: 'own', slot: 0, generation }), agent: GATEWAY })
  const createVolume = (tags = HOME) => api.volumes.create({ tags, sizeGiB: 1, flavor: '', image: '' }, signal)
  const thesis = join(deps.store.volumesFolder(false), HOME.name, 'thesis')
  return { root, deps, call, api, infrastructure, containers, faults, launch, launchHead, createVolume, thesis }
}

test("a volume has one head at a time, and outlives it, the gateway and the server's service", async () => {
  const { deps, call, api, infrastructure, containers, launch, launchHead, createVolume, thesis } = await createServer()
  const [state, home] = [await createVolume(stateVolumeTags(GATEWAY, 'ada', 0)), await createVolume()]
  writeFileSync(thesis, 'draft')
  await api.volumes.attach(state, await launch(gatewayInstanceTags(GATEWAY, 0)), signal)
  const [first, second] = [await launchHead(0), await launchHead(1)]
  await api.volumes.attach(home, first, signal)
  await api.volumes.detach(home, second, signal)
  await expect(api.volumes.attach(home, second, signal)).rejects.toMatchObject({ code: 'conflict' })
  await expect(api.volumes.attach(state, second, signal)).rejects.toMatchObject({ code: 'invalid' })
  await expect(api.volumes.delete(home, signal)).rejects.toMatchObject({ code: 'conflict' })
  await expect(call('uninstall', {}, signal)).rejects.toMatchObject({ code: 'conflict' })
  await expect(requireNoHead(deps.store)).rejects.toMatchObject({ code: 'has-head' })
  await api.delete(first, signal)
  await api.volumes.attach(home, second, signal)

  const kept = await removeGateway(
    { clock: systemClock, signal },
    { cloud: 'own', api, infrastructure },
    GATEWAY,
    () => undefined,
  )
  expect([kept.map(({ id }) => id), containers.size, readFileSync(thesis, 'utf8')]).toEqual([[home], 0, 'draft'])
  await requireNoHead(deps.store)
  await api.volumes.delete(home, signal)
  expect(existsSync(thesis)).toBe(false)
})

test('a container that has ended is started again, unless it was stopped, and one that has worked never fails', async () => {
  const { root, api, containers, faults, launchHead } = await createServer()
  const head = await launchHead(0)
  const stateOf = async (id: string) => (await api.list(signal).then(() => api.get(id, signal)))?.state
  expect(readFileSync(join(root, 'var/lib/muster-server/server.json'), 'utf8')).not.toContain('join token')
  containers.set(head, false)
  expect(await stateOf(head)).toBe('running')
  await api.stop(head, signal)
  expect(await stateOf(head)).toBe('stopped')
  faults.cannotStart = true
  await api.start(head, signal)
  expect([await stateOf(head), await stateOf(await launchHead(1))]).toEqual(['stopped', 'failed'])
})

test("each head gets ports of its own, and only those of the gateway's block", async () => {
  const { call, api, launchHead } = await createServer()
  for (const generation of [0, 1]) await launchHead(generation)
  const { setup, instances } = await call('get', {}, signal)
  const first = setup?.ports.first ?? 0
  expect((await api.list(signal)).map(({ forwarded }) => forwarded?.port)).toEqual([first + 5, first + 7])
  const ports = [{ protocol: 'tcp', outside: 443, inside: 443 }]
  const instance = { ...instances[0], name: gatewayInstanceTags(GATEWAY, 1).name, ports }
  await expect(call('create', { instance, userData: '' } as never, signal)).rejects.toMatchObject({ code: 'denied' })
})

test("a container gets no port beyond the gateway's block or of another container, and their number is limited", async () => {
  const { deps, call, launchHead } = await createServer()
  await launchHead(0)
  const { setup, instances } = await call('get', {}, signal)
  const create = (...outsides: number[]) => {
    const ports = outsides.map((outside) => ({ protocol: 'tcp', outside, inside: 22 }))
    const instance = { ...instances[0], name: gatewayInstanceTags(GATEWAY, 1).name, ports }
    return call('create', { instance, userData: '' } as never, signal)
  }
  await expect(create((setup?.ports.last ?? 0) + 1)).rejects.toMatchObject({ code: 'denied' })
  await expect(create(instances[0]?.ports[0]?.outside ?? 0)).rejects.toMatchObject({ code: 'unavailable' })
  await deps.store.update((record) => ({ ...record, instances: Array(MAX_HOSTED_INSTANCES).fill(record.instances[0]) }))
  await expect(create()).rejects.toMatchObject({ code: 'invalid' })
})

test('a repeated request creates nothing twice, and no request revives a deleted container', async () => {
  const { deps, call, api, launchHead, createVolume } = await createServer()
  const [head, home] = [await launchHead(0), await createVolume()]
  await api.volumes.attach(home, head, signal)
  const before = await deps.store.read()
  await call('create', { instance: before.instances[0], userData: '' } as never, signal)
  await call('saveVolume', before.volumes[0] as never, signal)
  expect(await deps.store.read()).toEqual(before)
  for (const desired of ['deleted', 'running'])
    await handleServerRequest(deps, JSON.stringify({ method: 'change', input: { name: head, desired } }), true)
  expect((await deps.store.read()).instances).toMatchObject([{ desired: 'deleted' }])
})

test('a request detaches or deletes only the volume that it names, which cannot be a path', async () => {
  const { deps, call, api, launchHead, createVolume, thesis } = await createServer()
  const [head, home] = [await launchHead(0), await createVolume()]
  const data = await createVolume({ ...HOME, name: volumeName('data') })
  writeFileSync(thesis, 'draft')
  for (const volume of [home, data]) await api.volumes.attach(volume, head, signal)
  await call('detach', { volume: data, instance: head }, signal)
  for (const _ of [1, 2]) await call('deleteVolume', { volume: data }, signal)
  const { volumes } = await deps.store.read()
  expect([volumes, readFileSync(thesis, 'utf8')]).toMatchObject([[{ name: home, instance: head }], 'draft'])
  const outside = call('saveVolume', { ...volumes[0], name: '../socket' } as never, signal)
  await expect(outside).rejects.toMatchObject({ code: 'invalid' })
})

test('the socket accepts only the current token, and nothing that sets the server up', async () => {
  const { root, deps, infrastructure } = await createServer()
  const stopped = new AbortController()
  const service = runServer({ ...deps, log: silentLog }, stopped.signal).catch(() => undefined)
  onTestFinished(async () => {
    stopped.abort()
    await service
  })
  const socket = join(deps.store.socketFolder, 'socket')
  await until('the socket', () => existsSync(socket) || undefined)
  const connect = async (name: string) => {
    const credential = await infrastructure.issueCredential(SPEC, '', signal)
    writeFileSync(join(root, name), Object.values(credential.files)[0]?.reveal() ?? '')
    return { ...credential, call: createServerClient(exchangeAtSocket(join(root, name), socket)) }
  }
  const [former, current] = [await connect('former'), await connect('current')]
  expect(await former.call('get', {}, signal)).toMatchObject({ name: 'server' })
  await current.revokeEarlier?.(signal)
  await expect(former.call('get', {}, signal)).rejects.toMatchObject({ code: 'auth' })
  await expect(current.call('uninstall', {}, signal)).rejects.toMatchObject({ code: 'denied' })
})

test("the plan refuses another gateway's server, and a firewall that blocks this computer", async () => {
  const { call, infrastructure, faults } = await createServer()
  const other = { ...SPEC, gateway: 'gw9876543210' }
  expect((await infrastructure.plan(other, signal)).problems).toMatchObject([
    { message: expect.stringContaining(GATEWAY) },
  ])
  await expect(infrastructure.create(other, () => undefined, signal)).rejects.toThrow('already runs')
  expect((await call('get', {}, signal)).setup?.gateway).toBe(GATEWAY)
  faults.firewallCommands = ['sudo ufw allow']
  const withCommand = [{ hint: expect.stringContaining('sudo ufw allow') }]
  expect(await infrastructure.plan(SPEC, signal)).toMatchObject({
    problems: [],
    warnings: withCommand,
    isBehindNat: true,
  })
  faults.isBlocked = true
  expect(await infrastructure.plan(SPEC, signal)).toMatchObject({ problems: withCommand, warnings: [] })
})
