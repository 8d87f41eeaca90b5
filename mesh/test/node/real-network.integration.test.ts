import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { aborted } from '@muster/runtime/async/aborted.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { expect, onTestFinished, test } from 'vitest'
import { signAsOwner, simulatedAdmission } from '../../simulator/owner.ts'
import { createMeshNode } from '../../src/node/create-mesh-node.ts'
import type { MeshNode, MeshNodeDeps } from '../../src/node/mesh-node.ts'
import { CONTEXT_PROTOCOL } from '../../src/rpc/program-requests.ts'
import type { MeshStorage } from '../../src/storage/mesh-storage.ts'
import { openMeshStorage } from '../../src/storage/open-mesh-storage.ts'
import { startHost, type TestHost } from '../transport/libp2p/hosts.ts'
import { until } from '../transport/libp2p/until.ts'
import { CONTENT, TRUST } from '../trust/cluster.ts'
import { SERVED, slotOf } from './node-world.ts'

/** Starts a node on loopback TCP with its own folder. Both are cleaned up when the test ends. */
async function startNode(
  host: TestHost,
  admission: MeshNodeDeps['admission'],
  more: Partial<MeshNodeDeps> = {},
): Promise<MeshNode> {
  const folder = await mkdtemp(join(tmpdir(), 'mesh-node-'))
  const storage: MeshStorage = await openMeshStorage(folder, {
    clock: systemClock,
    random: systemRandom,
    log: silentLog,
  })
  const node = createMeshNode({
    clock: systemClock,
    random: systemRandom,
    log: silentLog,
    host,
    identity: host.identity,
    storage,
    trust: TRUST,
    admission,
    rendezvous: [],
    program: 'test 1.0',
    userAddress: () => undefined,
    performProbe: async () => true,
    ...more,
  })
  const stopper = new AbortController()
  const begun = Promise.withResolvers<void>()
  const ended = node.service.run({ signal: stopper.signal, ready: begun.resolve }).catch((error: unknown) => {
    if (error !== stopper.signal.reason) throw error
  })
  onTestFinished(async () => {
    stopper.abort()
    await ended
    await rm(folder, { recursive: true })
  })
  await Promise.race([begun.promise, ended])
  return node
}

/** A cluster whose machines are joined by hand at this coordinator. */
function defineFor(center: TestHost) {
  const admissions = [slotOf('worker'), slotOf('proxy'), slotOf('proxy', 0, 1)].map(
    (slot) => simulatedAdmission(slot).admission,
  )
  return signAsOwner({
    ...CONTENT,
    ...SERVED,
    coordinator: center.self,
    clouds: [{ name: 'a', agents: [] }],
    admissions,
  })
}

test('nodes over real connections join, find a service, and follow it to another machine', async () => {
  const center = await startHost()
  const definition = defineFor(center)
  const coordinator = await startNode(center, { kind: 'named', definition: definition.token }, { issuer: {} })
  const admit = async (service: string, generation: number, address: string) => {
    const host = await startHost()
    const token = await coordinator.issuer()?.issueToken(slotOf(service, 0, generation))
    if (token === undefined) throw new Error('the coordinator admits nobody')
    const { key } = simulatedAdmission(slotOf(service, 0, generation))
    const admission = { kind: 'join', issuer: center.self, addresses: center.addresses(), token, key } as const
    return { host, node: await startNode(host, admission, { userAddress: () => address }) }
  }
  const worker = await admit('worker', 0, '127.0.0.1')
  const proxy = await admit('proxy', 0, '127.0.0.2')
  const first = () => worker.node.mesh.resolve('proxy')[0]?.address
  await until('the service', () => (first() === '127.0.0.2' ? true : undefined))
  await until('two members at the worker', () =>
    worker.node.mesh.members().filter(({ status }) => status === 'alive').length === 3 ? true : undefined,
  )
  await proxy.host.stop()
  await admit('proxy', 1, '127.0.0.3')
  await until('the service at its new place', () => (first() === '127.0.0.3' ? true : undefined))
  expect(coordinator.mesh.counts().recordsRefused.size).toBe(0)
})

test('programs exchange requests; an unknown peer and a silent member cause errors instead of hanging', async () => {
  const center = await startHost()
  const definition = defineFor(center)
  const named = { kind: 'named', definition: definition.token } as const
  const coordinator = await startNode(center, named, { issuer: {} })
  const host = await startHost()
  const token = await coordinator.issuer()?.issueToken(slotOf('worker', 0, 0))
  if (token === undefined) throw new Error('the coordinator admits nobody')
  const { key } = simulatedAdmission(slotOf('worker'))
  const admission = { kind: 'join', issuer: center.self, addresses: center.addresses(), token, key } as const
  const worker = await startNode(host, admission)
  await until('a connection', () => worker.mesh.members().find(({ connection }) => connection !== undefined))
  const [hasCome, isAlone] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  coordinator.programs.serve(CONTEXT_PROTOCOL, async (request, peer, signal) => {
    if (request.length === 0) {
      hasCome.resolve()
      await aborted(signal)
      isAlone.resolve()
    }
    return new TextEncoder().encode(`${new TextDecoder().decode(request)} from ${peer}`)
  })
  const request = (text: string, signal: AbortSignal) =>
    worker.programs.send(center.self, CONTEXT_PROTOCOL, new TextEncoder().encode(text), signal)
  const patience = new AbortController()
  expect(new TextDecoder().decode(await request('hello', patience.signal))).toBe(`hello from ${host.self}`)
  const waiting = request('', patience.signal)
  await hasCome.promise
  patience.abort(new Error('no more patience'))
  await expect(waiting).rejects.toThrow('no more patience')
  await isAlone.promise
  const nobody = coordinator.programs.send(host.self, CONTEXT_PROTOCOL, new Uint8Array(1), new AbortController().signal)
  await expect(nobody).rejects.toMatchObject({ code: 'unreachable' })
})
