import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { connect, isIP, type Socket } from 'node:net'
import { unescape as decode } from 'node:querystring'
import { ProxyError, withoutBrackets } from './proxy.ts'

/** The other end of a TCP connection. */
export interface Destination {
  readonly host: string
  readonly port: number
}

const SOCKS = { version: 5, port: 1080, noLogin: 0, login: 2, connect: 1, ipv4: 1, name: 3, ipv6: 4 } as const

/**
 * Connects through an HTTP or SOCKS5 proxy. The proxy resolves names, also for `socks5://`: behind a jump host, this
 * computer often cannot.
 */
export async function openTunnel(proxy: URL, destination: Destination, signal: AbortSignal): Promise<Socket> {
  if (proxy.protocol.startsWith('http')) return await requestConnect(proxy, destination, signal)
  const socket = connect({ host: withoutBrackets(proxy.hostname), port: Number(proxy.port || SOCKS.port), signal })
  try {
    await negotiateSocks(socket, proxy, destination)
    return socket
  } catch (error) {
    socket.destroy()
    throw error
  }
}

async function requestConnect(proxy: URL, { host, port }: Destination, signal: AbortSignal): Promise<Socket> {
  const { request } = proxy.protocol === 'https:' ? await import('node:https') : await import('node:http')
  const path = `${isIP(host) === 6 ? `[${host}]` : host}:${port}`
  const login = Buffer.from(`${decode(proxy.username)}:${decode(proxy.password)}`).toString('base64')
  const headers = {
    host: path,
    connection: 'keep-alive',
    ...(proxy.username && { 'proxy-authorization': `Basic ${login}` }),
  }
  // Node would otherwise verify the proxy's certificate against the Host header.
  const servername = isIP(withoutBrackets(proxy.hostname)) === 0 ? proxy.hostname : ''
  const options = { method: 'CONNECT', path, headers, servername, agent: false, signal }
  const [{ statusCode }, socket] = (await once(request(proxy.origin, options).end(), 'connect')) as [
    IncomingMessage,
    Socket,
  ]
  if (statusCode === 200) return socket
  socket.destroy()
  throw new ProxyError('proxy-failed', `the proxy ${proxy.host} responded with HTTP ${statusCode}`)
}

/** @see RFC 1928, and RFC 1929 for the login */
async function negotiateSocks(socket: Socket, proxy: URL, { host, port }: Destination): Promise<void> {
  const failure = (what: string) => new ProxyError('proxy-failed', `the proxy ${proxy.host} ${what}`)
  const withLength = (bytes: Uint8Array) => [bytes.length, ...bytes]
  const text = (value: string) => withLength(Buffer.from(value).subarray(0, 255))
  // The destination sends nothing before our request, so no chunk goes beyond the proxy's last reply.
  const chunks = socket.iterator({ destroyOnReturn: false })
  const received: number[] = []

  async function receive(count: number): Promise<number[]> {
    while (received.length < count) {
      const { done, value } = await chunks.next()
      if (done) throw failure('closed the connection')
      received.push(...value)
    }
    return received.splice(0, count)
  }

  socket.write(
    Uint8Array.of(SOCKS.version, ...withLength(Uint8Array.of(SOCKS.noLogin, ...(proxy.username ? [SOCKS.login] : [])))),
  )
  const [version, method] = await receive(2)
  if (version !== SOCKS.version) throw failure('does not support SOCKS5')
  if (method === SOCKS.login) {
    socket.write(Uint8Array.of(1, ...text(decode(proxy.username)), ...text(decode(proxy.password))))
    if ((await receive(2))[1] !== 0) throw failure('rejected the login')
  } else if (method !== SOCKS.noLogin) throw failure('requires a login')

  const address = isIP(host) === 4 ? [SOCKS.ipv4, ...host.split('.').map(Number)] : [SOCKS.name, ...text(host)]
  socket.write(Uint8Array.of(SOCKS.version, SOCKS.connect, 0, ...address, port >> 8, port & 0xff))
  const [, status, , addressType] = await receive(4)
  if (status !== 0) throw failure(`cannot connect to ${host} (SOCKS error ${status})`)
  const [addressBytes = 0] = addressType === SOCKS.name ? await receive(1) : [addressType === SOCKS.ipv6 ? 16 : 4]
  await receive(addressBytes + 2)
  await chunks.return?.()
}
