import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { createServer as createHttpServer } from 'node:http'
import { createServer as createHttpsServer } from 'node:https'
import { type AddressInfo, connect, createServer, type LookupFunction, type Server, type Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { TLSSocket } from 'node:tls'
import { type CloudHttpOptions, createCloudHttp } from '@muster/clouds/http/cloud-http.ts'
import { pinnedUrl } from '@muster/protocol/api/pinned-url.ts'
import { certificatePin, createSelfSignedCertificate } from '@muster/runtime/http/certificate.ts'
import { createFetch } from '@muster/runtime/http/create-fetch.ts'
import { proxyFor } from '@muster/runtime/http/proxy.ts'
import { requestStatus } from '@muster/runtime/http/transport.ts'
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

  test('carries requests to a pinned coordinator on one connection, and none to an impostor', async () => {
    const [targets, paths]: [string[], unknown[]] = [[], []]
    const coordinator = createHttpsServer({ cert, key: key.reveal() }, ({ url }, response) => {
      paths.push(url)
      response.end('hello')
    })
    const proxy = `${scheme}://127.0.0.1:${await listen(PROXIES[scheme](await listen(coordinator), targets))}`
    const fetch = createFetch({ proxies: { HTTPS_PROXY: proxy } })
    const get = async (pin: string, path: string) => {
      const { body } = await fetch(pinnedUrl(`https://${HOST}:8443`, pin) + path, { method: 'GET', headers: {} })
      while ((await body?.getReader().read())?.done === false);
    }
    for (const path of ['/a', '/b']) await get(certificatePin(new X509Certificate(cert).raw), path)
    expect(targets).toEqual([`${HOST}:8443`])
    await expect(get('A'.repeat(43), '/c')).rejects.toThrow('does not match the pin')
    expect(paths).toEqual(['/a', '/b'])
  })

  test('gets only an address that the lookup has accepted', async () => {
    const targets: string[] = []
    const server = createHttpServer((_, response) => response.end())
    const proxies = {
      ALL_PROXY: `${scheme}://127.0.0.1:${await listen(PROXIES[scheme](await listen(server), targets))}`,
    }
    const get = (lookup: LookupFunction) => requestStatus(`http://${HOST}`, {}, { proxies, lookup })
    await expect(get((_host, _options, done) => done(new Error('internal'), []))).rejects.toThrow('internal')
    expect(await get((_host, _options, done) => done(null, [{ address: '2001:db8::1', family: 6 }]))).toBe(200)
    expect(targets).toEqual([expect.stringContaining('2001:db8::1')])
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

test('a SOCKS proxy gets the login, and an IPv4 address as such', async () => {
  const received: string[] = []
  const replies = ['\x05\x02', '\x01\0', '\x05\0\0\x03\x01a\0\0', 'HTTP/1.1 204 OK\r\n\r\n']
  const port = await listen(
    createServer((client) =>
      client.on('data', (bytes) => client.write(replies[received.push(String(bytes)) - 1] ?? '')),
    ),
  )
  expect(
    await requestStatus('http://10.1.2.3', {}, { proxies: { ALL_PROXY: `socks5://ada:p%40@127.0.0.1:${port}` } }),
  ).toBe(204)
  expect(received.slice(1, 3)).toEqual(['\x01\x03ada\x02p@', '\x05\x01\0\x01\x0a\x01\x02\x03\0P'])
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
