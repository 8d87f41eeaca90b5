import { connect, type Socket } from 'node:net'
import { multiaddr } from '@multiformats/multiaddr'
import { describe, expect, onTestFinished, test } from 'vitest'
import { createHandshakes, type Handshake } from '../../../../src/transport/libp2p/inbound/handshakes.ts'
import { subnetOf } from '../../../../src/transport/libp2p/inbound/subnet.ts'
import { MAX_HANDSHAKES, MAX_HANDSHAKES_PER_NETWORK } from '../../../../src/transport/libp2p/limits.ts'
import { attach, connect as connectHosts, startHost } from '../hosts.ts'
import { until } from '../until.ts'

/** Sets up handshake slots with connections that never send anything. */
function rig() {
  const handshakes = createHandshakes()
  const cut: string[] = []
  const begin = (ip: string, name = ip): Handshake => {
    const version = ip.includes(':') ? 'ip6' : 'ip4'
    const one = { remoteAddr: multiaddr(`/${version}/${ip}/tcp/1234`), abort: () => void cut.push(name) }
    handshakes.begin(one)
    return one
  }
  return { handshakes, cut, begin }
}

describe('pending handshakes', () => {
  test('from one address displace each other, oldest first, and no others', () => {
    const { cut, begin } = rig()
    begin('192.0.2.7', 'somebody else')
    for (let count = 0; count < MAX_HANDSHAKES_PER_NETWORK + 3; count += 1) begin('198.51.100.1', `silent ${count}`)
    expect(cut).toEqual(['silent 0', 'silent 1', 'silent 2'])
  })

  test('from many addresses leave capacity for new ones, and do not displace those of members', () => {
    const { handshakes, cut, begin } = rig()
    handshakes.remember(multiaddr('/ip4/192.0.2.7/tcp/4001'))
    begin('192.0.2.7', 'member')
    for (let count = 0; count < MAX_HANDSHAKES; count += 1) begin(`198.51.${count % 250}.${count >> 4}`, 'silent')
    expect(cut).toEqual(['silent'])
    for (let count = 0; count < 2 * MAX_HANDSHAKES; count += 1) begin(`203.0.${count % 250}.${count >> 4}`, 'silent')
    expect(cut).not.toContain('member')
    begin('192.0.2.7', 'member again')
    expect(cut.at(-1)).toBe('silent')
  })

  test('no longer count when they have ended', () => {
    const { handshakes, cut, begin } = rig()
    for (let count = 0; count < 3 * MAX_HANDSHAKES; count += 1) handshakes.end(begin('198.51.100.1'))
    expect(cut).toEqual([])
  })

  test('count for each IPv4 address and each IPv6 /56', () => {
    const networks = (...ips: readonly string[]) => new Set(ips.map((ip) => subnetOf(multiaddr(`${ip}/tcp/1`)))).size
    expect(networks('/ip4/192.0.2.1', '/ip4/192.0.2.2')).toBe(2)
    expect(networks('/ip6/2001:db8:1:200::1', '/ip6/2001:db8:1:2ff::2')).toBe(1)
    expect(networks('/ip6/2001:db8:1:200::1', '/ip6/2001:db8:1:300::1')).toBe(2)
    expect(networks('/ip6/::ffff:192.0.2.1', '/ip4/192.0.2.1')).toBe(1)
  })

  test('do not block the port: two members connect beside hundreds of silent connections from one address', async () => {
    const node = await startHost()
    const port = Number(/\/tcp\/(\d+)/.exec(node.addresses()[0] ?? '')?.[1])
    const silent: Socket[] = []
    const block = () => {
      const socket = connect({ host: '127.0.0.1', port, localAddress: '127.0.9.9' })
      socket.on('error', () => undefined)
      silent.push(socket)
    }
    onTestFinished(() => silent.forEach((socket) => void socket.destroy()))
    for (let count = 0; count < 200; count += 1) block()
    await until('all have been taken or refused', () => silent.every(({ connecting }) => !connecting) || undefined)
    const members = new Set([node.self])
    const other = await startHost()
    members.add(other.self)
    await connectHosts(attach(other, members), attach(node, members))
  })
})
