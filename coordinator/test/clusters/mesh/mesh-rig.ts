import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { decodeJoinText } from '@muster/contexts/join/join-section.ts'
import type { Mesh, MeshNode } from '@muster/mesh/mesh.ts'
import { createMeshNode } from '@muster/mesh/node/create-mesh-node.ts'
import { openMeshStorage } from '@muster/mesh/storage/open-mesh-storage.ts'
import { createLibp2pHost } from '@muster/mesh/transport/libp2p/create-host.ts'
import { createIdentity } from '@muster/mesh/trust/identity.ts'
import { createApiClient } from '@muster/protocol/api/client.ts'
import type { Fetch } from '@muster/protocol/api/requester.ts'
import { type OwnerClient, openClient } from '@muster/protocol/orders/client.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { onTestFinished } from 'vitest'
import type { RunningMeshes } from '../../../src/clusters/mesh/cluster-meshes.ts'
import { openMeshes } from '../../../src/clusters/mesh/open-meshes.ts'
import { createTestApp, type TestApp, type TestPerson } from '../../test-app.ts'

const WAIT_MS = 120_000
const LISTEN = ['/ip4/127.0.0.1/tcp/0']

/** Polls until the check returns a value. The timeout allows for a busy host. */
export async function eventually<T>(check: () => Promise<T | undefined> | T | undefined): Promise<T> {
  const deadline = systemClock.monotonic() + WAIT_MS
  for (;;) {
    const found = await check()
    if (found !== undefined) return found
    if (systemClock.monotonic() > deadline) throw new Error('waited in vain')
    await systemClock.sleep(50)
  }
}

/** Something that runs until it is stopped, at the latest at the end of the test. */
export interface Running {
  stop(): Promise<void>
}

/** Runs a service; resolves when it is ready. */
export async function run(service: Service): Promise<Running> {
  const stopper = new AbortController()
  const ready = Promise.withResolvers<void>()
  const ended = service.run({ signal: stopper.signal, ready: ready.resolve }).catch((error: unknown) => {
    if (!stopper.signal.aborted) throw error
  })
  const stop = async () => {
    stopper.abort()
    await ended
  }
  onTestFinished(stop)
  await Promise.race([ready.promise, ended])
  return { stop }
}

/** A coordinator on the real clock whose mesh listens on a free loopback port. */
export interface MeshedApp extends TestApp {
  readonly mesh: Running
}

/** @param folder - data folder of an earlier coordinator, to restart on its data */
export async function startMeshedApp(folder?: string): Promise<MeshedApp> {
  const keys = await mkdtemp(join(tmpdir(), 'muster-coordinator-mesh-'))
  onTestFinished(() => rm(keys, { recursive: true, force: true }))
  let running: RunningMeshes | undefined
  // The store only exists while the server is being built, so the meshes are opened as part of that.
  const seed = new Uint8Array(32).fill(9)
  const app = await createTestApp({
    ...(folder === undefined ? {} : { folder }),
    realClock: systemClock,
    createMeshes: (deps) => {
      running = openMeshes(seed, { listen: LISTEN, announce: [], isRelay: true, isMulticastEnabled: false }, deps)
      return running.meshes
    },
  })
  if (running === undefined) throw new Error('the meshes were not made')
  return { ...app, mesh: await run(running.service) }
}

/** Opens a person's first client, which calls the app in this process. */
export async function openClientOf(person: TestPerson): Promise<OwnerClient> {
  const fetch: Fetch = async (url, init) => {
    const { pathname, search } = new URL(url)
    const headers = Object.fromEntries(new Headers(init.headers))
    const response = await person.call(init.method as Parameters<TestPerson['call']>[0], pathname + search, {
      headers,
      body: init.body,
    })
    return new Response(response.text || null, response)
  }
  const api = createApiClient({ baseUrl: 'http://localhost', fetch, random: systemRandom })
  const store = { load: async () => undefined, save: async () => undefined }
  const now = () => new Date().toISOString()
  const client = await openClient({ api, accountId: person.id, name: 'laptop', store, random: systemRandom, now })
  await client.synchronize()
  return client
}

/** A cluster member: the mesh node of a machine, without the agent. */
export interface TestMember extends Running {
  readonly mesh: Mesh
  readonly programs: MeshNode['programs']
}

/** Joins with the section that the coordinator issued. */
export async function joinBySection(section: string): Promise<TestMember> {
  const { settings } = decodeJoinText(section)
  if (settings === undefined) throw new Error('the section cannot be read')
  const folder = await mkdtemp(join(tmpdir(), 'muster-coordinator-member-'))
  // Writes that were in flight when the member stopped may still land.
  onTestFinished(() => rm(folder, { recursive: true, force: true, maxRetries: 5 }))
  const parts = { clock: systemClock, random: systemRandom, log: silentLog }
  const storage = await openMeshStorage(folder, parts)
  const seed = await storage.seed()
  const options = { listen: LISTEN, announce: [], isMulticastEnabled: false, isRelay: false, relays: [] }
  const host = await createLibp2pHost({ ...parts, seed, options })
  onTestFinished(() => host.stop())
  const { cluster, owner, issuer, addresses, token, key } = settings
  const node = createMeshNode({
    ...parts,
    host,
    identity: createIdentity(seed),
    storage,
    trust: { cluster, owner },
    admission: { kind: 'join', issuer, addresses, token, key },
    rendezvous: settings.rendezvous.map(({ peer, addresses: at }) => ({ peer, addresses: at })),
    program: 'test',
    userAddress: () => '127.0.0.1',
    performProbe: async () => true,
  })
  const { stop } = await run(node.service)
  return { mesh: node.mesh, programs: node.programs, stop }
}
