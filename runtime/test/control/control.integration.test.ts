import { once } from 'node:events'
import { lstatSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { Refusal } from '../../src/control/control-error.ts'
import { createControlService } from '../../src/control/control-service.ts'
import { connectToSocket } from '../../src/control/control-socket.ts'
import type { ControlRequest } from '../../src/control/protocol.ts'
import { requestDaemon } from '../../src/control/request-daemon.ts'
import type { ControlClient, ControlConnectionOptions } from '../../src/control/serve-client.ts'
import { silentLog } from '../../src/logging/log.ts'
import { type Clock, systemClock } from '../../src/time/clock.ts'
import { systemRandom } from '../../src/time/random.ts'
import { createVirtualClock } from '../virtual-clock.ts'

const never = new AbortController().signal
const stops: (() => Promise<void> | void)[] = []

afterEach(async () => {
  for (const stop of stops.splice(0).toReversed()) await stop()
})

function temporaryDirectory(): string {
  const path = mkdtempSync(join(tmpdir(), 'muster-control-'))
  stops.push(() => rmSync(path, { recursive: true, force: true }))
  return path
}

/** Test handler: echoes `echo`, rejects `forbidden`, throws on `broken`, and responds to `wait` when aborted. */
async function response(request: ControlRequest, { send, signal }: ControlClient): Promise<boolean> {
  if (request.command === 'echo') await send({ ...request, type: 'echo' })
  else if (request.command === 'forbidden') throw new Refusal('forbidden', 'not for you', 'Ask for something else.')
  else if (request.command === 'broken') throw new Error('a fault of the daemon')
  else if (request.command === 'wait') {
    await send({ type: 'waiting' })
    if (!signal.aborted) await once(signal, 'abort')
    await send({ type: 'stopped' })
  } else return false
  return true
}

interface DaemonOptions extends Partial<Pick<ControlConnectionOptions, 'handle' | 'version'>> {
  readonly socket?: string
  readonly clock?: Clock
}

async function startDaemon(options: DaemonOptions = {}) {
  const socket = options.socket ?? join(temporaryDirectory(), 'run/daemon.sock')
  const stopper = new AbortController()
  const isReady = Promise.withResolvers<void>()
  const service = createControlService({
    ...{ socket, clock: systemClock, random: systemRandom, log: silentLog },
    ...{ version: 3, program: 'daemon 1.2.3', maxRequestBytes: 1_000, handle: response },
    ...options,
  })
  const run = service.run({ signal: stopper.signal, ready: isReady.resolve })
  const stop = async () => {
    stopper.abort(new DOMException('stop', 'AbortError'))
    await run
  }
  stops.push(stop)
  await isReady.promise
  return { socket, stop }
}

function request(
  socket: string,
  request: ControlRequest & Readonly<Record<string, unknown>>,
  { version = 3, last = '', stop = never } = {},
) {
  return requestDaemon(request, {
    ...{ socket, version, signal: never, stop },
    decode: (message) => (typeof message['type'] === 'string' ? { ...message, type: message['type'] } : undefined),
    isLast: ({ type }) => last === '' || type === last,
  })
}

async function textOf(socket: Socket): Promise<string> {
  let text = ''
  for await (const bytes of socket) text += String(bytes)
  return text
}

/** The response to a client that sends these bytes. */
async function replyTo(path: string, bytes: string, { isEnded = false } = {}): Promise<unknown> {
  const socket = await connectToSocket(path, never)
  if (isEnded) socket.end(bytes)
  else socket.write(bytes)
  return JSON.parse(await textOf(socket))
}

test('a request is handled however it is fragmented', async () => {
  const { socket } = await startDaemon()
  expect(await Array.fromAsync(request(socket, { command: 'echo', text: 'é'.repeat(300) }))).toEqual([
    { v: 3, type: 'echo', command: 'echo', text: 'é'.repeat(300) },
  ])
  const slow = await connectToSocket(socket, never)
  for (const byte of Buffer.from('{"v":3,"command":"echo","text":"é"}\n')) slow.write(Uint8Array.of(byte))
  expect(JSON.parse(await textOf(slow))).toMatchObject({ text: 'é' })
})

test('a rejection reaches the client with its code and next step, and a bug does not crash the daemon', async () => {
  const { socket } = await startDaemon()
  await expect(Array.fromAsync(request(socket, { command: 'forbidden' }))).rejects.toMatchObject({
    ...{ name: 'Refusal', code: 'forbidden', message: 'not for you', hint: 'Ask for something else.' },
  })
  await expect(Array.fromAsync(request(socket, { command: 'broken' }))).rejects.toMatchObject({ code: 'internal' })
  expect(await Array.fromAsync(request(socket, { command: 'echo' }))).toHaveLength(1)
})

test('a version mismatch is detected by the version number, an unknown request or an unexpected response', async () => {
  const { socket } = await startDaemon()
  await expect(Array.fromAsync(request(socket, { command: 'echo' }, { version: 4 }))).rejects.toMatchObject({
    code: 'other-version',
    message: 'daemon 1.2.3 uses protocol version 3',
  })
  await expect(Array.fromAsync(request(socket, { command: 'news' }))).rejects.toMatchObject({ code: 'other-version' })
  const replies = ['{"v":4,"type":"echo"}\n', '{"v":3}\n', 'HTTP/1.1 400 Bad Request\n']
  const stranger = join(temporaryDirectory(), 'stranger.sock')
  const server = createServer((client) => void client.end(replies.shift() ?? ''))
  server.listen(stranger)
  await once(server, 'listening')
  stops.push(() => void server.close())
  while (replies.length > 0) {
    await expect(Array.fromAsync(request(stranger, { command: 'echo' }))).rejects.toMatchObject({
      code: 'other-version',
    })
  }
})

test.each([
  ['rubbish', 'GET / HTTP/1.1\r\n\r\n'],
  ['JSON that is not an object', '[1]\n'],
  ['no question', '{"v":3}\n'],
  ['more than the limit', 'x'.repeat(1_001)],
])('%s is rejected, and the next client is served', async (_, bytes) => {
  const { socket } = await startDaemon()
  expect(await replyTo(socket, bytes)).toMatchObject({ v: 3, type: 'refused', code: 'malformed' })
  expect(await Array.fromAsync(request(socket, { command: 'echo' }))).toHaveLength(1)
})

test('an idle client is rejected after five seconds, and one that closes without a request immediately', async () => {
  const clock = createVirtualClock()
  const { socket } = await startDaemon({ clock })
  const silent = await connectToSocket(socket, never)
  const reply = textOf(silent)
  await vi.waitFor(() => expect(clock.pending).toBeGreaterThan(0), { timeout: 30_000 })
  await clock.advance(5_001)
  expect(JSON.parse(await reply)).toMatchObject({ code: 'malformed' })
  expect(await replyTo(socket, '', { isEnded: true })).toMatchObject({ code: 'malformed' })
})

test('clients above the limit get a retry-later error', async () => {
  const { socket } = await startDaemon()
  const idle = await Promise.all(Array.from({ length: 64 }, () => connectToSocket(socket, never)))
  await expect(Array.fromAsync(request(socket, { command: 'echo' }))).rejects.toMatchObject({ code: 'busy' })
  for (const one of idle) one.destroy()
  const isFree = async () => expect(await Array.fromAsync(request(socket, { command: 'echo' }))).toHaveLength(1)
  await vi.waitFor(isFree, { timeout: 30_000 })
})

test('a stopping daemon first finishes responses in progress, and its clients read the last message', async () => {
  const { socket, stop } = await startDaemon()
  const responses = request(socket, { command: 'wait' }, { last: 'stopped' })
  expect((await responses.next()).value).toMatchObject({ type: 'waiting' })
  const silent = await connectToSocket(socket, never)
  const stopped = stop()
  expect((await responses.next()).value).toMatchObject({ type: 'stopped' })
  await stopped
  await textOf(silent)
  await expect(Array.fromAsync(request(socket, { command: 'echo' }))).rejects.toMatchObject({ code: 'no-daemon' })
})

test('a client that sends a stop request still reads the final result', async () => {
  const { socket } = await startDaemon()
  const stop = new AbortController()
  const responses = request(socket, { command: 'wait' }, { last: 'stopped', stop: stop.signal })
  await responses.next()
  stop.abort()
  expect((await responses.next()).value).toMatchObject({ type: 'stopped' })
})

test('a handler is aborted when its client is killed', async () => {
  const stopped = Promise.withResolvers<void>()
  const { socket } = await startDaemon({
    async handle(_, { send, signal }) {
      await send({ type: 'waiting' })
      if (!signal.aborted) await once(signal, 'abort')
      stopped.resolve()
      return true
    },
  })
  const client = await connectToSocket(socket, never)
  client.write('{"v":3,"command":"wait"}\n')
  await once(client, 'readable')
  client.destroy()
  await stopped.promise
})

test('a daemon killed mid-response is distinguished from one that finished its response', async () => {
  const path = join(temporaryDirectory(), 'killed.sock')
  const server = createServer((client) => void client.end('{"v":3,"type":"waiting"}\n{"v":3,"ty'))
  server.listen(path)
  await once(server, 'listening')
  stops.push(() => void server.close())
  const responses = request(path, { command: 'wait' }, { last: 'stopped' })
  expect((await responses.next()).value).toMatchObject({ type: 'waiting' })
  await expect(responses.next()).rejects.toMatchObject({ code: 'cut-off' })
})

test('the socket is private to its owner, even at a long path, and is removed when the daemon stops', async () => {
  const directory = join(temporaryDirectory(), 'a-long-name-of-a-directory'.repeat(8), 'run')
  const { socket, stop } = await startDaemon({ socket: join(directory, 'daemon.sock') })
  expect(lstatSync(socket).mode & 0o777).toBe(0o600)
  expect(lstatSync(directory).mode & 0o777).toBe(0o755)
  expect(await Array.fromAsync(request(socket, { command: 'echo' }))).toHaveLength(1)
  await stop()
  expect(readdirSync(directory)).toEqual([])
})

test("the socket of a killed daemon is replaced, and a successor's is not removed", async () => {
  const directory = join(temporaryDirectory(), 'run')
  const socket = join(directory, 'daemon.sock')
  mkdirSync(directory)
  writeFileSync(socket, '')
  await expect(Array.fromAsync(request(socket, { command: 'echo' }))).rejects.toMatchObject({ code: 'no-daemon' })
  const first = await startDaemon({ socket })
  const second = await startDaemon({ socket })
  await first.stop()
  expect(await Array.fromAsync(request(socket, { command: 'echo' }))).toHaveLength(1)
  await second.stop()
})
