import { once } from 'node:events'
import { createServer as createHttpServer } from 'node:http'
import { type AddressInfo, createServer, type Server } from 'node:net'
import type { ProbeSpec } from '@muster/mesh/internal/directory/probes.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { afterEach, describe, expect, test } from 'vitest'
import { performProbe } from '../../src/cluster/perform-probe.ts'

const servers: Server[] = []

afterEach(() => {
  for (const server of servers.splice(0)) server.close()
})

async function listening(server: Server): Promise<number> {
  servers.push(server.listen(0, '127.0.0.1'))
  await once(server, 'listening')
  return (server.address() as AddressInfo).port
}

const probe = (spec: ProbeSpec, signal = new AbortController().signal, clock = systemClock) =>
  performProbe({ clock }, spec, signal)

describe('a TCP probe', () => {
  test('passes where something listens, and fails where nothing does', async () => {
    const server = createServer((socket) => socket.end())
    const port = await listening(server)
    const spec = { type: 'tcp', address: '127.0.0.1', port } as const
    expect(await probe(spec)).toBe(true)
    server.close()
    await once(server, 'close')
    expect(await probe(spec)).toBe(false)
  })
})

describe('an HTTP probe', () => {
  test.each([
    [200, true],
    [302, true],
    [404, false],
    [503, false],
  ])('of a response with status %i: %s', async (status, passes) => {
    const requested: string[] = []
    const server = createHttpServer((request, reply) => {
      requested.push(`${request.method} ${request.url}`)
      // More data than a probe should read.
      reply.writeHead(status).end('x'.repeat(1_000_000))
    })
    const port = await listening(server)
    expect(await probe({ type: 'http', address: '127.0.0.1', port, path: '/health?x=1' })).toBe(passes)
    expect(requested).toEqual(['GET /health?x=1'])
  })

  test('fails on timeout and on abort', async () => {
    const port = await listening(createServer())
    const spec = { type: 'http', address: '127.0.0.1', port, path: '/' } as const
    const clock = createVirtualClock()
    const late = probe(spec, new AbortController().signal, clock)
    await clock.advance(10_000)
    expect(await late).toBe(false)
    const stop = new AbortController()
    const given = probe(spec, stop.signal)
    stop.abort()
    expect(await given).toBe(false)
  })
})

describe('a command probe', () => {
  test.each([
    [['/bin/sh', '-c', 'exit 0'], true],
    [['/bin/sh', '-c', 'exit 3'], false],
    [['/no/such/program'], false],
    [['test', '$HOME', '=', '$HOME'], true],
    [['/bin/sh', '-c', 'test -z "$VITEST"'], true],
  ])('%j: %s', async (argv, passes) => {
    expect(await probe({ type: 'command', argv })).toBe(passes)
  })
})
