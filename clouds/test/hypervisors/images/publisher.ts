import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { createServer, type RequestListener, type Server } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Host } from '@muster/clouds/hypervisors/hypervisor.ts'
import { STALL_TIMEOUT_MS } from '@muster/clouds/hypervisors/images/http-get.ts'
import { ensureImage } from '@muster/clouds/hypervisors/images/stock-images.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { expect, onTestFinished } from 'vitest'

export const FILE = 'debian-13-generic-amd64.qcow2'
export const SIZE = 200_000
export const HALF = SIZE / 2
export const FIRST_BUILD = buildImage('first')
export const SECOND_BUILD = buildImage('second')

function buildImage(seed: string): string {
  return createHash('shake256', { outputLength: SIZE / 2 })
    .update(seed)
    .digest('hex')
}

/** Creates a folder that is removed after the test. */
export function createFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'muster-images-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  return folder
}

/** Listens on loopback until the test ends. @returns the port */
export async function listen(server: Server): Promise<number> {
  const closed = new AbortController()
  onTestFinished(() => closed.abort())
  server.on('connection', (socket: Socket) => {
    socket.on('error', () => undefined)
    closed.signal.addEventListener('abort', () => socket.destroy())
  })
  await once(server.listen({ port: 0, host: '127.0.0.1', signal: closed.signal }), 'listening')
  return (server.address() as AddressInfo).port
}

/** Starts a server with one image and its checksums. Tests change its fields. */
export async function startPublisher() {
  const handle: RequestListener = (request, response) => {
    const url = request.url ?? ''
    publisher.urls.push(url)
    const { image } = publisher
    if (/SUMS?$/.test(url))
      return void response.end(publisher.checksums ?? `${createHash('sha512').update(image).digest('hex')}  ${FILE}\n`)
    const start = Number(/\d+/.exec(request.headers.range ?? '0'))
    publisher.offsets.push(start)
    const fault = publisher.faults.shift()
    if (fault !== undefined) fault(request, response)
    else if (start === 0) response.end(image)
    else if (start >= SIZE) response.writeHead(416).end()
    else response.writeHead(206, { 'content-range': `bytes ${start}-${SIZE - 1}/${SIZE}` }).end(image.slice(start))
  }
  const server = createServer(handle)
  const publisher = {
    url: `http://127.0.0.1:${await listen(server)}`,
    server,
    handle,
    image: FIRST_BUILD,
    checksums: undefined as string | undefined,
    /** Each handles one request for the image. */
    faults: [] as RequestListener[],
    urls: [] as string[],
    /** The first byte of each request for the image. */
    offsets: [] as number[],
  }
  return publisher
}

/** Creates a host with an empty cache. Its pauses end at once, and its timeouts only when the test advances `clock`. */
export function createUser(variables: Host['variables'], architecture: Host['architecture'] = 'x64') {
  const folder = createFolder()
  const clock = createVirtualClock()
  const sleep = (ms: number, signal?: AbortSignal) =>
    ms < STALL_TIMEOUT_MS ? systemClock.sleep(0, signal) : clock.sleep(ms, signal)
  const host: Host = {
    platform: 'linux',
    architecture,
    childEnv: {},
    variables,
    imagesFolder: folder,
    clock: { ...clock, sleep },
  }
  const lines: string[] = []
  const files = (suffix: string) =>
    readdirSync(folder)
      .filter((name) => name.endsWith(suffix))
      .map((name) => join(folder, name))
  return {
    folder,
    clock,
    lines,
    files,
    ensure: (name = 'debian-13', signal = new AbortController().signal) =>
      ensureImage(host, name, { report: (line) => lines.push(line), signal }),
    untilHalfway: () =>
      expect.poll(() => files('.part').map((part) => statSync(part).size), { timeout: 60_000 }).toEqual([HALF]),
  }
}
