import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { createServer as createHttpServer } from 'node:http'
import { createServer as createHttpsServer } from 'node:https'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { TLSSocket } from 'node:tls'
import { type CloudHttpOptions, createCloudHttp } from '@muster/clouds/http/cloud-http.ts'
import { proxyFor } from '@muster/clouds/http/proxy.ts'
import { createSelfSignedCertificate } from '@muster/runtime/http/certificate.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { describe, expect, onTestFinished, test } from 'vitest'

/** Only the proxies know this name. */
const HOST = 'cloud.invalid'
const { cert, key } = createSelfSignedCertificate(HOST)

async function listen(server: Server): Promise<number> {
  const sockets: Socket[] = []
  server.on('connection', (socket: Socket) => sockets.push(socket.on('error', () => undefined)))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  return (server.address() as AddressInfo).port
}

function relay(client: Duplex, port: number): void {
  const upstream = connect(port, '127.0.0.1').on('error', () => client.destroy())
  client.once('close', () => upstream.destroy())
  client.pipe(upstream).pipe(client)
}

/** Proxies that lead to one port, and record where they were asked to connect. */
const PROXIES = {
  http: (port: number, targets: string[]) =>
    createHttpServer().on('connect', ({ url = '' }, client) => {
      targets.push(url)
      client.write('HTTP/1.1 200 OK\r\n\r\n')
      relay(client, port)
    }),
  // RFC 1928, without authentication, for a domain name.
  socks5h: (port: number, targets: string[]) =>
    createServer((client) =>
      client.once('data', () => {
        client.write(Buffer.from([5, 0]))
        client.once('data', (request: Buffer) => {
          targets.push(`${request.subarray(5, -2)}:${request.readUInt16BE(request.length - 2)}`)
          client.write(Buffer.from([5, 0, 0, 1, 0, 0, 0, 0, 0, 0]))
          relay(client, port)
        })
      }),
    ),
}

function post(proxy: string, options: Partial<CloudHttpOptions> = {}, signal = new AbortController().signal) {
  const http = createCloudHttp({ clock: systemClock, environment: { HTTPS_PROXY: proxy }, ...options })
  return http({ method: 'POST', url: `https://${HOST}:5000/v3`, body: 'x', signal })
}

describe.each(['http', 'socks5h'] as const)('a %s proxy', (scheme) => {
  test('carries TLS from end to end', async () => {
    const [targets, clients]: [string[], unknown[]] = [[], []]
    const tls = { cert, key: key.reveal(), requestCert: true, rejectUnauthorized: false }
    const cloud = createHttpsServer(tls, ({ socket }, response) => {
      clients.push((socket as TLSSocket).getPeerCertificate().subject?.CN)
      response.end('hello')
    })
    const proxy = `${scheme}://127.0.0.1:${await listen(PROXIES[scheme](await listen(cloud), targets))}`
    const fingerprint = new X509Certificate(cert).fingerprint256
    const clientCertificate = { certificate: cert, key: key.reveal() }
    expect((await post(proxy, { fingerprint, clientCertificate })).text).toBe('hello')
    expect((await post(proxy, { isInsecure: true })).text).toBe('hello')
    expect(targets).toEqual([`${HOST}:5000`, `${HOST}:5000`])
    await expect(post(proxy)).rejects.toThrow(/self.signed/)
    await expect(post(proxy, { fingerprint: '0'.repeat(64) })).rejects.toThrow('does not match')
    expect(clients).toEqual([HOST, undefined])
  })

  test('that refuses is named, without its password', async () => {
    const port = await listen(
      createServer((client) => client.once('data', () => client.end('HTTP/1.1 403 No\r\n\r\n'))),
    )
    const error = await post(`${scheme}://ada:hush@127.0.0.1:${port}`).catch((cause: Error) => cause)
    expect(error).toMatchObject({ code: 'unavailable', message: expect.stringContaining(`through 127.0.0.1:${port}`) })
    expect(String(error)).not.toContain('hush')
  })

  test('that is silent does not delay an abort', async () => {
    const controller = new AbortController()
    const port = await listen(createServer(() => controller.abort(new Error('interrupted'))))
    await expect(post(`${scheme}://127.0.0.1:${port}`, {}, controller.signal)).rejects.toThrow('interrupted')
  })
})

test.each([
  ['https://api.example.org', {}, 'all:1'],
  ['https://api.example.org', { HTTPS_PROXY: 'upper:1', https_proxy: 'lower:1' }, 'lower:1'],
  ['http://api.example.org', { HTTPS_PROXY: 'upper:1' }, 'all:1'],
  ['https://api.example.org', { NO_PROXY: 'a.test, .example.org' }, undefined],
  ['https://api.example.org', { no_proxy: 'ample.org,example.org:5000' }, 'all:1'],
  ['https://api.example.org', { no_proxy: '*' }, undefined],
  ['https://10.1.2.3:8443', { NO_PROXY: '10.0.0.0/8' }, undefined],
  ['https://11.1.2.3', { NO_PROXY: '10.0.0.0/8,11.0.0.0/99' }, 'all:1'],
  ['http://169.254.169.254', {}, undefined],
  ['http://[::1]:80', {}, undefined],
])('the proxy for %s with %o is %s', (url, variables, expected) => {
  expect(proxyFor(url, { ALL_PROXY: 'socks5://all:1', ...variables })?.host).toBe(expected)
})
