import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { describe, expect, test } from 'vitest'
import { createSimulatedHosts, type SimulatedHost } from '../../simulator/hosts.ts'
import type { SignedRecord } from '../../src/records/record.ts'
import type { AdmissionGate, MemberTransportEvent } from '../../src/transport/network-host.ts'
import { recordOf, unsigned } from '../records/records.ts'
import { CLUSTER } from '../trust/cluster.ts'

const MESSAGE: SignedRecord = unsigned(recordOf())

/** Admits every peer that the test does not exclude, and accepts each message once. */
function join(host: SimulatedHost, shutOut = new Set<string>()) {
  const events: MemberTransportEvent[] = []
  const seen = new Set<string>()
  const gate: AdmissionGate = {
    hello: () => ({ definitionSerial: 1 }),
    async admit(peer) {
      if (shutOut.has(peer)) throw new Error('shut out')
    },
    isAdmitted: (peer) => !shutOut.has(peer),
    async receive(_topic, bytes) {
      const key = Buffer.from(bytes).toString('hex')
      if (seen.has(key)) return { verdict: 'ignore' }
      seen.add(key)
      return { verdict: 'accept', message: MESSAGE }
    },
  }
  const link = host.attach(CLUSTER, gate, (event) => events.push(event))
  link.transport.subscribe('t')
  return { link, events, shutOut, reported: (type: string) => events.filter((event) => event.type === type).length }
}

function three() {
  const clock = createVirtualClock()
  const hosts = createSimulatedHosts(clock)
  const [a, b, c] = [hosts.start('a'), hosts.start('b'), hosts.start('c')]
  return { clock, hosts, a, b, c, inA: join(a), inB: join(b), inC: join(c) }
}

describe('simulated hosts', () => {
  test('open one connection, whichever side dials, and forward messages through others', async () => {
    const { clock, inA, inB, inC } = three()
    inA.link.transport.dial('b', ['/memory/b'])
    inB.link.transport.dial('a', ['/memory/a'])
    inB.link.transport.dial('c', ['/memory/c'])
    await clock.advance(10)
    inA.link.transport.publish('t', MESSAGE)
    await clock.advance(10)
    expect([inA, inB, inC].map((one) => one.reported('connected'))).toEqual([1, 2, 1])
    expect([inA, inB, inC].map((one) => one.reported('message'))).toEqual([0, 1, 1])
  })

  test('respond to requests, and promptly fail those sent to unknown peers', async () => {
    const { clock, inA, inB } = three()
    inA.link.transport.dial('b', ['/memory/b'])
    await clock.advance(10)
    inA.link.transport.request('b', 1, { type: 'peers' }, 100)
    inA.link.transport.request('nobody', 2, { type: 'peers' }, 100)
    await clock.advance(10)
    inB.link.transport.respond('a', 1, { type: 'here' })
    await clock.advance(100)
    expect(inA.events).toContainEqual({ type: 'responded', peer: 'b', id: 1, body: { type: 'here' } })
    expect(inA.events).toContainEqual({ type: 'request-failed', peer: 'nobody', id: 2 })
    expect(inA.reported('request-failed')).toBe(1)
  })

  test('cannot be reached at an address that they have left', async () => {
    const { clock, inA, b } = three()
    b.move(['/memory/elsewhere'])
    inA.link.transport.dial('b', ['/memory/b'])
    await clock.advance(10)
    expect(inA.reported('dial-failed')).toBe(1)
    inA.link.transport.dial('b', ['/memory/elsewhere'])
    await clock.advance(10)
    expect(inA.reported('connected')).toBe(1)
  })

  test('report a crash as a lost connection, and a detached peer as one closed on purpose', async () => {
    const { clock, hosts, inA, inB, inC } = three()
    for (const peer of ['b', 'c']) inA.link.transport.dial(peer, [`/memory/${peer}`])
    await clock.advance(10)
    hosts.kill('b')
    await inC.link.detach()
    await clock.advance(10)
    expect(inA.events).toContainEqual({ type: 'disconnected', peer: 'b', isGraceful: false })
    expect(inA.events).toContainEqual({ type: 'disconnected', peer: 'c', isGraceful: true })
    expect(inB.reported('disconnected')).toBe(0)
  })

  test('detect a cut link with pings, and can reconnect once it is restored', async () => {
    const { clock, hosts, inA, inB } = three()
    inA.link.transport.dial('b', ['/memory/b'])
    await clock.advance(10)
    hosts.links.cut('a', 'b')
    await clock.advance(1_000)
    expect([inA.reported('disconnected'), inB.reported('disconnected')]).toEqual([0, 0])
    await clock.advance(30_000)
    expect([inA.reported('disconnected'), inB.reported('disconnected')]).toEqual([1, 1])
    inA.link.transport.dial('b', ['/memory/b'])
    await clock.advance(10_000)
    expect(inA.reported('dial-failed')).toBe(1)
    hosts.links.reconnect('a', 'b')
    inA.link.transport.dial('b', ['/memory/b'])
    await clock.advance(10)
    expect([inA.reported('connected'), inB.reported('connected')]).toEqual([2, 2])
  })

  test('disconnect peers that are no longer admitted, and greet those that are now', async () => {
    const { clock, inA, inB } = three()
    inA.shutOut.add('b')
    inB.link.transport.dial('a', ['/memory/a'])
    await clock.advance(10)
    expect([inA.reported('connected'), inB.reported('dial-failed')]).toEqual([0, 1])
    inA.shutOut.clear()
    inA.link.recheck()
    await clock.advance(10)
    expect([inA.reported('connected'), inB.reported('connected')]).toEqual([1, 1])
    inA.shutOut.add('b')
    inA.link.recheck()
    await clock.advance(10)
    expect(inB.events.at(-1)).toEqual({ type: 'disconnected', peer: 'a', isGraceful: true })
  })
})
