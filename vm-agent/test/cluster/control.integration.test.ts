import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import type { PeerId } from '@muster/mesh/trust/membership.ts'
import { connectToSocket } from '@muster/runtime/control/control-socket.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { type Clock, systemClock } from '@muster/runtime/time/clock.ts'
import { afterEach, expect, test, vi } from 'vitest'
import { requestAgent } from '../../src/control/control-client.ts'
import { CONTROL_SOCKET } from '../../src/control/control-service.ts'
import type { ControlRequest } from '../../src/control/messages.ts'
import { temporaryDirectory } from '../apply/tree-fixture.ts'
import { controlBelow } from './agent-control.ts'
import { createCluster } from './cluster.ts'

const [ANN, BOB] = ['ann', 'bob'] as readonly string[] as readonly [PeerId, PeerId]
const never = new AbortController().signal
const stops: (() => Promise<void>)[] = []

afterEach(async () => {
  for (const stop of stops.splice(0)) await stop()
})

async function start(root = temporaryDirectory(), clock: Clock = systemClock) {
  const stateDirectory = join(root, 'var/lib/muster')
  const cluster = createCluster(clock)
  const stopper = new AbortController()
  const isReady = Promise.withResolvers<void>()
  const control = await controlBelow(root, cluster.mesh, { clock })
  const run = control.run({ signal: stopper.signal, ready: isReady.resolve }).catch((error: unknown) => {
    if (error !== stopper.signal.reason) throw error
  })
  const stop = async () => {
    stopper.abort(new DOMException('stop', 'AbortError'))
    await run
  }
  stops.push(stop)
  await isReady.promise
  return { ...cluster, stop, location: { stateDirectory } }
}

const SERVICES = { command: 'services', follow: 'no' } as const satisfies ControlRequest

test('the agent lists its services, best first, with ages', async () => {
  const { state, location } = await start()
  state(ANN, 'squid', { address: '10.0.0.1', ports: [{ name: 'http', port: 3128 }] })
  state(BOB, 'squid', { address: '10.1.0.2', cloud: 'south' })
  state(BOB, 'head', { address: '10.1.0.2' })
  const all = await Array.fromAsync(requestAgent(location, SERVICES, never))
  expect(all).toMatchObject([
    {
      type: 'services',
      cluster: 'analysis',
      standing: { phase: 'member' },
      services: [
        { service: 'head' },
        { service: 'squid', endpoints: [{ owner: ANN, isDemoted: false }, { owner: BOB }] },
      ],
    },
  ])
  expect(all[0]?.services[1]?.endpoints[0]?.ageSeconds).toBeGreaterThanOrEqual(0)
  const [one] = await Array.fromAsync(requestAgent(location, { ...SERVICES, service: 'nobody' }, never))
  expect(one?.services).toEqual([{ service: 'nobody', endpoints: [] }])
})

test('a watcher is notified of changes, but not when only ages change', async () => {
  const { state, see, location, stop } = await start()
  state(ANN, 'squid', { address: '10.0.0.1' })
  const follower = requestAgent(location, { ...SERVICES, service: 'squid', follow: 'changes' }, never)
  expect((await follower.next()).value?.services[0]?.endpoints).toMatchObject([{ status: 'alive' }])
  state(ANN, 'squid', { address: '10.0.0.1' })
  state(BOB, 'other', {})
  see(ANN, 'suspect')
  expect((await follower.next()).value?.services[0]?.endpoints).toMatchObject([{ status: 'suspect' }])
  await stop()
  await expect(follower.next()).rejects.toMatchObject({ code: 'no-agent' })
})

test('a watcher that requests ages gets updates without a change', async () => {
  const clock = createVirtualClock()
  const { state, location } = await start(undefined, clock)
  state(ANN, 'squid', {})
  const follower = requestAgent(location, { ...SERVICES, follow: 'ages' }, never)
  expect((await follower.next()).value?.services[0]?.endpoints[0]?.ageSeconds).toBe(0)
  const next = follower.next()
  await clock.advance(6_000)
  expect((await next).value?.services[0]?.endpoints[0]?.ageSeconds).toBe(5.2)
  await follower.return()
})

test('the trace returns past events, then streams new ones', async () => {
  const { happen, location } = await start()
  happen({ at: 0, event: 'joined', text: 'this machine is a member' })
  const follower = requestAgent(location, { command: 'trace', follow: 'changes' }, never)
  const entries = (await follower.next()).value?.entries
  expect(entries).toEqual([{ at: '1970-01-01T00:00:00.000Z', event: 'joined', text: 'this machine is a member' }])
  happen({ at: 1, event: 'suspect', peer: ANN, text: 'ann is silent' })
  expect((await follower.next()).value?.entries).toMatchObject([{ event: 'suspect', peer: ANN }])
  await follower.return()
})

test('a client that disconnects leaves nothing behind', async () => {
  const cluster = await start()
  const gone = new AbortController()
  const follower = requestAgent(cluster.location, { ...SERVICES, follow: 'changes' }, gone.signal)
  await follower.next()
  expect(cluster.listening()).toBe(1)
  gone.abort(new DOMException('enough', 'AbortError'))
  await expect(follower.next()).rejects.toBe(gone.signal.reason)
  await vi.waitFor(() => expect(cluster.listening()).toBe(0))
})

test('a client that half-closes after its request still gets a response', async () => {
  const { location } = await start()
  const socket = await connectToSocket(join(location.stateDirectory, CONTROL_SOCKET), never)
  socket.end(`${JSON.stringify({ v: 1, ...SERVICES })}\n`)
  expect(JSON.parse(await textOf(socket))).toMatchObject({ type: 'services' })
})

test('an invalid service name finds nothing, like any other unknown name', async () => {
  const { location } = await start()
  for (const service of ['', 'x'.repeat(100)]) {
    const [response] = await Array.fromAsync(requestAgent(location, { ...SERVICES, service }, never))
    expect(response?.services.flatMap(({ endpoints }) => endpoints)).toEqual([])
  }
})

test('a client that does not read is disconnected', async () => {
  const clock = createVirtualClock()
  const { state, location } = await start(undefined, clock)
  const text = 'x'.repeat(63)
  for (let index = 0; index < 1000; index += 1) {
    state(`m${index}`, `service-${index % 50}`, {
      address: text,
      ports: [1, 2, 3, 4, 5, 6, 7, 8].map((port) => ({ name: text, port })),
    })
  }
  const lazy = await connectToSocket(join(location.stateDirectory, CONTROL_SOCKET), never)
  lazy.write(`${JSON.stringify({ v: 1, ...SERVICES })}\n`)
  await once(lazy, 'readable')
  await clock.advance(60_000)
  const received = await textOf(lazy).catch(() => 'the connection is cut')
  expect(received).not.toMatch(/\n$/)
})

test('a response from something other than a Muster agent is rejected', async () => {
  const stateDirectory = temporaryDirectory()
  const endpoints = ['{"v":1,"type":"services"}\n', '{"v":1,"type":"trace","cluster":"x","entries":[]}\n', 'a line\n']
  const server = createServer((socket) => void socket.end(endpoints.shift() ?? ''))
  server.listen(join(stateDirectory, 'agent.sock'))
  await once(server, 'listening')
  stops.push(async () => void server.close())
  const location = { stateDirectory }
  for (let turn = 0; turn < 3; turn += 1) {
    await expect(Array.fromAsync(requestAgent(location, SERVICES, never))).rejects.toMatchObject({
      code: 'other-version',
    })
  }
})

test('without an agent, the error includes a next step', async () => {
  const location = { stateDirectory: join(temporaryDirectory(), 'none') }
  await expect(Array.fromAsync(requestAgent(location, SERVICES, never))).rejects.toMatchObject({
    code: 'no-agent',
    hint: expect.stringContaining('systemctl start muster-agent'),
  })
})

async function textOf(socket: Socket): Promise<string> {
  let text = ''
  for await (const bytes of socket) text += String(bytes)
  return text
}
