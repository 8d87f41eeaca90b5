import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { CloudError } from '@muster/clouds/cloud/cloud-error.ts'
import { createProcessCloud } from '@muster/clouds/drivers/process/process-cloud.ts'
import { createIdentity } from '@muster/mesh/trust/identity.ts'
import { createJoinRequest, decodeJoinResponse, encodeJoinRequest } from '@muster/mesh/trust/join-messages.ts'
import { createApiClient } from '@muster/protocol/api/client.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { assert, expect, onTestFinished, test } from 'vitest'
import { createAgentParts } from '../../src/agent/agent-parts.ts'
import { decodeAgentSettings, requireDriver } from '../../src/config/agent-settings.ts'
import { generateAgentKeys, replaceAgentKeys } from '../../src/enrollment/agent-keys.ts'
import { writeKeyringPin } from '../../src/enrollment/keyring-pins.ts'
import { IDLE_FILE } from '../../src/gateway/layout.ts'
import { openJournal } from '../../src/journal/journal.ts'
import { EMPTY_STATE } from '../../src/lifecycle/agent-state.ts'
import { type InstanceRecord, terminationOf } from '../../src/lifecycle/instance-record.ts'
import { openHost } from '../../src/mesh/open-host.ts'
import {
  CLUSTER,
  drawClient,
  drawParties,
  machines,
  OWNER,
  type SignOptions,
  signOrder,
} from '../deployments/signed-deployment.ts'
import { sampleMember, sampleRecord, stateWith } from '../lifecycle/sample-record.ts'

/* The rules for guests and for data have their own tests. These check that the assembled agent applies them. */

const GUEST = 'acc_01jd0000000000000000000002'
const GUEST_CLUSTER = 'clu_01jd0000000000000000000002'
const BASTION = `bastion = 192.0.2.1:22 ssh-ed25519 ${'A'.repeat(68)}`
const size = { cpus: 1, memoryMiB: 1024, diskGiB: undefined, tags: [], price: undefined }
const image = (id: string) => ({ id, name: id, tags: [], minDiskGiB: undefined, minMemoryMiB: undefined })
const CATALOG = {
  flavors: ['small', 'sold-out'].map((id) => ({ id, name: id, ...size })),
  images: [{ ...image('debian'), isPublic: true, os: 'debian-12', stockRank: 0 } as const, image('snapshot')],
  quota: { instances: undefined, cpus: undefined, memoryMiB: undefined },
}

/**
 * Assembles the agent of a cloud that `OWNER` shares with bob, and with nobody else.
 *
 * @param prepare - changes the state folder before the agent reads it
 * @param more - further general settings
 */
async function createAgent(driverSettings = 'allow_guests = on', prepare = async (_folder: string) => {}, more = '') {
  const stack = new AsyncDisposableStack()
  onTestFinished(() => stack.disposeAsync())
  const folder = mkdtempSync(join(tmpdir(), 'muster-agent-'))
  stack.defer(() => rmSync(folder, { recursive: true, force: true }))
  const general = `driver = process\nstate = ${folder}\nlisten = /ip4/127.0.0.1/tcp/0\nusers = bob\nremote_users = off`
  const settings = decodeAgentSettings(`${general}\n${more}\n[process]\n${driverSettings}\n`, 'agent.conf')
  await prepare(folder)
  const keys = await generateAgentKeys(folder, systemRandom)
  const recipient = { self: keys.identity.peer, sealingSecret: keys.sealingSecret }
  const parties = { ...(await drawParties()), recipient, sealing: keys.sealing }
  const agent = { cloudId: 'cld_01jd0000000000000000000000', name: 'here', owner: OWNER, token: 'token' }
  const coordinatorUrl = 'http://coordinator.invalid'
  const cloud = createProcessCloud({ folder, agentProgram: 'false', maxInstances: 0 }, systemClock)
  const tenants = new Map<string, string | undefined>()
  const launches: string[] = []
  const journal = stack.adopt(openJournal(join(folder, 'journal.db')), (opened) => opened.close())
  const parts = await createAgentParts({
    ...{ clock: systemClock, random: systemRandom, log: silentLog, folder, keys },
    settings: { ...settings, driver: requireDriver(settings, 'agent.conf') },
    enrollment: {
      coordinatorUrl,
      agent: { ...agent, coordinator: parties.coordinator.peer },
      peer: keys.identity.peer,
      isReplaced: false,
    },
    cloud: {
      ...cloud,
      catalog: async () => CATALOG,
      async create(request, signal) {
        launches.push(`${request.flavor} ${request.image}`)
        if (request.flavor === 'sold-out') throw new CloudError('capacity', 'none left')
        return cloud.create(request, signal)
      },
    },
    journal,
    api: createApiClient({ baseUrl: coordinatorUrl, fetch, random: systemRandom }),
    async openHost() {
      const host = await openHost(settings, keys, silentLog)
      return {
        ...host,
        attach(cluster, gate, handle, tenant) {
          tenants.set(cluster, tenant)
          return host.attach(cluster, gate, handle, tenant)
        },
      }
    },
  })
  const ofGuest = { cluster: GUEST_CLUSTER, owner: GUEST, login: 'bob', by: await drawClient() }
  const deploy = async (options: SignOptions = {}, signers = parties) =>
    await parts.clusters.deployments.accept(await signOrder(signers, options))
  const start = async (service: Service) => {
    const [stopper, ready] = [new AbortController(), Promise.withResolvers<void>()]
    const ended = service.run({ signal: stopper.signal, ready: ready.resolve })
    stack.defer(async () => {
      stopper.abort()
      await ended.catch(() => undefined)
    })
    await Promise.race([ready.promise, ended])
  }
  return { parts, folder, launches, parties, tenants, ofGuest, deploy, start }
}

/** The same, with these records in its journal. */
function createAgentWith(records: readonly InstanceRecord[], more = '') {
  const saveRecords = async (folder: string) => {
    const journal = openJournal(join(folder, 'journal.db'))
    journal.save(EMPTY_STATE, stateWith(records))
    journal.close()
  }
  return createAgent('', saveRecords, more)
}

test("a signed deployment launches only what the catalog offers, and a guest's no private image", async () => {
  const { parts, ofGuest, deploy, start } = await createAgent()
  await start(parts.machines.catalogPoller.service)
  await expect.poll(() => parts.machines.catalogPoller.latest()).toBeDefined()
  let revision = 0
  const refusalOf = async (options: SignOptions, change: object) => {
    revision += 1
    expect(await deploy({ ...options, revision, machines: [{ ...machines('head', 1), ...change }] })).toBeUndefined()
    return parts.launches.launchPolicy.limits().whyNotInCatalog(options.cluster ?? CLUSTER, 'head')
  }
  expect(await refusalOf(ofGuest, {})).toBeUndefined()
  expect(await refusalOf(ofGuest, { flavor: 'huge' })).toBe('this cloud does not offer the flavor huge')
  expect(await refusalOf(ofGuest, { image: 'snapshot' })).toBe('this cloud does not offer the image snapshot')
  expect(await refusalOf({}, { image: 'snapshot' })).toBeUndefined()
})

test('without any coordinator, new machines get a fallback flavor and the successor of a withdrawn image', async () => {
  const { parts, launches, deploy, start } = await createAgent()
  const resolvedImage = { name: 'Debian 12', os: 'debian-12', isStock: true }
  const pins = { flavor: 'sold-out', fallbackFlavors: ['withdrawn', 'small'], image: 'gone', resolvedImage }
  expect(await deploy({ machines: [{ ...machines('head', 1), ...pins }] })).toBeUndefined()
  for (const { service } of [parts.mesh.clusterNodes, parts.machines.reconciler, parts.machines.catalogPoller])
    await start(service)
  await start(parts.controllers.clusterController)
  await expect.poll(() => launches, { timeout: 30_000 }).toEqual(['sold-out debian', 'small debian'])
})

test('the process driver refuses a listed guest by default, but not the owner', async () => {
  const { ofGuest, deploy } = await createAgent('')
  expect(await deploy(ofGuest)).toMatchObject({ code: 'not-allowed', message: expect.stringContaining('no guests') })
  expect(await deploy()).toBeUndefined()
})

test("a guest's cluster dials as a tenant, and the owner's does not", async () => {
  const { parts, tenants, ofGuest, deploy, start } = await createAgent()
  expect([await deploy(), await deploy(ofGuest)]).toEqual([undefined, undefined])
  await start(parts.mesh.clusterNodes.service)
  expect(Object.fromEntries(tenants)).toStrictEqual({ [CLUSTER]: undefined, [GUEST_CLUSTER]: GUEST })
})

test("the coordinator cannot pass off a stranger's cluster as that of the owner or a guest", async () => {
  const { ofGuest, deploy } = await createAgent()
  expect([await deploy(), await deploy(ofGuest)]).toEqual([undefined, undefined])
  const stranger = { cluster: 'clu_01jd0000000000000000000009', by: await drawClient() }
  const codes = []
  for (const claim of [{ owner: OWNER }, { owner: GUEST }, { owner: 'acc_01jd0000000000000000000009', login: 'bob' }]) {
    codes.push((await deploy({ ...stranger, ...claim }))?.code)
  }
  expect(codes).toEqual(['unknown-client', 'unknown-client', 'not-allowed'])
})

test('a coordinator that has lost its key can relay new clusters, without a new enrollment', async () => {
  const { parties, deploy } = await createAgent()
  expect(await deploy({}, { ...parties, coordinator: (await drawParties()).coordinator })).toBeUndefined()
})

test('a keyring that is pinned on the host keeps out any other in the name of its owner', async () => {
  const pin = { accountId: OWNER, version: 1, fingerprint: 'of her real keyring' }
  const { parts, deploy } = await createAgent('', (folder) => writeKeyringPin(folder, pin))
  expect(await deploy()).toMatchObject({ code: 'unknown-client' })
  // With "remote_users = off", not even she can add guests from elsewhere.
  expect(parts.access.signedUsers).toBeUndefined()
})

test('an agent with new keys does not take a deployment for its former ones as its dismissal', async () => {
  let agent = ''
  const { deploy } = await createAgent('', async (folder) => {
    agent = (await generateAgentKeys(folder, systemRandom)).identity.peer
    await replaceAgentKeys(folder, systemRandom)
  })
  expect(await deploy({ agent })).toMatchObject({ code: 'sealed' })
})

test('a launch waits for the end of a pause, and for its volume', async () => {
  const { parts, deploy } = await createAgent()
  await deploy({
    isPaused: true,
    services: [{ name: 'head', kind: 'singleton', volumes: [{ name: 'home', sizeGiB: 1 }] }],
    machines: [machines('head', 1)],
  })
  const limits = parts.launches.launchPolicy.limits()
  expect(limits.suspensionOf(CLUSTER, 'head', undefined)).toBe('the cluster is paused')
  expect(limits.awaitedVolumeOf?.(sampleRecord({ slot: { service: 'head' } }))).toBe('farm.home')
})

test('no worker launches once the budget is spent, until a deployment lifts it', async () => {
  const { parts, deploy } = await createAgent()
  const whyBlocked = () => parts.launches.launchPolicy.limits().suspensionOf(CLUSTER, 'worker', undefined)
  await deploy({ budget: { coreHours: 0, per: 'day' } })
  expect(whyBlocked()).toContain('budget of 0 core-hours a day is spent')
  await deploy({ revision: 2 })
  expect(whyBlocked()).toBeUndefined()
})

test('without any coordinator, a cluster ends at its end time', async () => {
  const { parts, deploy, start } = await createAgent()
  const deployment = () => parts.clusters.deployments.all().get(CLUSTER)
  await deploy({ endsAt: '2020-01-01T00:00:00Z' })
  expect(deployment()?.isTerminating).toBe(false)
  for (const { service } of [parts.mesh.clusterNodes, parts.machines.reconciler, parts.machines.catalogPoller])
    await start(service)
  await start(parts.controllers.clusterController)
  await expect.poll(deployment, { timeout: 30_000 }).toMatchObject({ isTerminating: true, isExpired: true })
})

test('a silent worker is kept while its queue has a job on it', async () => {
  const workers = [sampleMember(0), sampleMember(1)]
  const { parts } = await createAgentWith(workers)
  const { scaling } = parts.clusters
  const { reconciler } = parts.machines
  const [at, activity] = [systemClock.now(), { jobs: { pending: 0 }, workers: [{ service: 'worker', busy: [0] }] }]
  scaling.apply(CLUSTER, { generation: 1, at, targets: [], queue: { at, services: [], activity } })
  const event = { type: 'terminate', termination: terminationOf('silent') } as const
  for (const { name } of workers) reconciler.dispatch({ type: 'record', update: { record: name, event } })
  expect(workers.map(({ name }) => reconciler.state().records.get(name)?.phase)).toEqual(['joined', 'deleting'])
})

test('a valid token admits a machine only while its launch is in progress', async () => {
  const records = (['booting', 'deleting', 'gone'] as const).map((phase, slot) =>
    sampleRecord({ phase, slot: { slot } }),
  )
  const { parts, parties, deploy, start } = await createAgentWith(records.slice(0, 2))
  await deploy()
  await start(parts.mesh.clusterNodes.service)
  const issuer = parts.mesh.clusterNodes.nodeOf(CLUSTER)?.issuer()
  assert(issuer)
  const responses = records.map(async ({ slot }) => {
    const machine = createIdentity(systemRandom.bytes(32))
    const [right, nonce] = [(await issuer.issueToken(slot)).reveal(), new Uint8Array(16)]
    const input = { cluster: CLUSTER, issuer: parties.recipient.self, kind: 'join', right, nonce } as const
    return decodeJoinResponse(await issuer.respond(encodeJoinRequest(createJoinRequest(input, machine)), machine.peer))
  })
  const refused = { cause: 'not-approved' }
  expect(await Promise.all(responses)).toMatchObject([{ certificate: expect.anything() }, refused, refused])
})

test("a launch gets its own service's disk and fallback flavors", async () => {
  const { parts, deploy, start } = await createAgent()
  await start(parts.machines.catalogPoller.service)
  await expect.poll(() => parts.machines.catalogPoller.latest()).toBeDefined()
  await deploy({
    services: [
      { name: 'head', kind: 'singleton', flavor: { diskGiB: 500 } },
      { name: 'worker', kind: 'scalable', flavor: { diskGiB: 20 } },
    ],
    machines: [machines('head', 1), { ...machines('worker', 1), fallbackFlavors: ['sold-out'] }],
  })
  expect(parts.launches.checkLaunch(CLUSTER, 'worker')).toMatchObject({ diskGiB: 20 })
  expect(parts.launches.launchPolicy.limits().fallbackSizesOf?.(CLUSTER, 'worker')).toMatchObject([
    { flavor: 'sold-out' },
  ])
})

test("a cluster's targets and generations outlast a new revision, but not the cluster", async () => {
  const { parts, deploy } = await createAgent('', async (folder) => {
    const journal = openJournal(join(folder, 'journal.db'))
    journal.save(EMPTY_STATE, stateWith([], { generations: new Map([[`${CLUSTER}/worker/0`, 3]]) }))
    journal.close()
  })
  const { scaling, deployments } = parts.clusters
  const { reconciler } = parts.machines
  const remembered = () => [scaling.of(CLUSTER)?.generation, ...reconciler.state().generations.values()]
  scaling.apply(CLUSTER, { generation: 1, at: 0, targets: [] })
  await deploy()
  expect(remembered()).toEqual([1, 3])
  deployments.forget(CLUSTER)
  expect(remembered()).toEqual([undefined])
})

test('clusters sleep only behind a bastion, which can wake them', async () => {
  const agents = [await createAgent(), await createAgent('', undefined, BASTION)]
  expect(agents.map(({ parts }) => Boolean(parts.controllers.sleep))).toEqual([false, true])
})

test.each([
  ['head', true],
  ['worker', false],
])('a gateway with a running %s may reboot for its updates: %s', async (service, mayReboot) => {
  const record = sampleRecord({ cluster: CLUSTER, phase: 'joined', slot: { service } })
  const { parts, folder, deploy, start } = await createAgentWith([record], BASTION)
  const idleFile = join(folder, IDLE_FILE)
  // The agent must change the file in both cases.
  if (!mayReboot) writeFileSync(idleFile, '')
  await deploy()
  await start(parts.requests.upkeep.service)
  await expect.poll(() => existsSync(idleFile)).toBe(mayReboot)
})
