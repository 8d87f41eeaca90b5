import { describe, expect, test } from 'vitest'
import { attach, CLUSTER, connect, recordBy, startHost, startPair, TOPIC } from './hosts.ts'
import { until } from './until.ts'

describe('two members', () => {
  test('have the PeerIds of their keys', async () => {
    const host = await startHost()
    expect(host.self).toBe(host.identity.peer)
    expect(host.addresses()[0]).toMatch(/^\/ip4\/127\.0\.0\.1\/tcp\/\d+$/)
  })

  test('connect, exchange a request and a response, and report the disconnection', async () => {
    const [left, right] = await startPair()
    await connect(left, right)
    left.link.transport.request(right.self, 7, { type: 'probe', suspected: undefined }, 10_000)
    const requested = await right.reported('requested', left.self)
    expect(requested.body).toEqual({ type: 'probe', suspected: undefined })
    right.link.transport.respond(left.self, requested.id, { type: 'here' })
    expect(await left.reported('responded', right.self)).toMatchObject({ id: 7, body: { type: 'here' } })
    left.link.transport.hangUp(right.self)
    expect(await left.reported('disconnected', right.self)).toMatchObject({ isGraceful: true })
    expect(await right.reported('disconnected', left.self)).toMatchObject({ isGraceful: true })
  })

  test('receive gossip that was accepted', async () => {
    const [left, right] = await startPair()
    right.link.transport.subscribe(TOPIC)
    left.link.transport.subscribe(TOPIC)
    await connect(left, right)
    let sequence = 0
    const seen = await until('a message', () => {
      sequence += 1
      left.link.transport.publish(TOPIC, recordBy(left, sequence))
      return right.events.find((event) => event.type === 'message')
    })
    expect(seen.type === 'message' && seen.message.record.owner).toBe(left.self)
  })

  test('exchange frames on a stream', async () => {
    const [left, right] = await startPair()
    await connect(left, right)
    const protocol = { name: '/muster/test/1', maxFrameBytes: 1024, deadlineMs: 10_000, maxPerPeer: 2 }
    right.link.streams.serve(protocol, async (stream) => {
      for (let frame = await stream.receive(); frame !== undefined; frame = await stream.receive()) {
        await stream.send(frame.toReversed())
      }
    })
    const stream = await left.link.streams.open(right.self, protocol)
    await stream.send(Uint8Array.of(1, 2, 3))
    expect(await stream.receive()).toEqual(Uint8Array.of(3, 2, 1))
    await stream.close()
    expect(await stream.receive()).toBeUndefined()
  })

  test('do not connect when one is not a member', async () => {
    const [left, right] = await startPair()
    right.gate.members.delete(left.self)
    const alone = await startHost()
    const stranger = attach(alone, new Set([alone.self, right.self]), CLUSTER)
    stranger.link.transport.dial(right.self, right.host.addresses())
    await stranger.reported('dial-failed', right.self)
    expect(right.events).toEqual([])
  })
})

describe('an internal address', () => {
  test.each([
    ['is dialed for the clusters of the host itself', undefined, false, 'connected'],
    ["is not dialed for a tenant's cluster", 'guest', false, 'dial-failed'],
    ["is dialed for a tenant's cluster if the host trusts it", 'guest', true, 'connected'],
  ] as const)('%s', async (_title, tenant, isTrusted, outcome) => {
    const target = await startHost()
    // Linux routes the unspecified address to this host.
    const addresses = target.addresses().map((address) => address.replace('127.0.0.1', '0.0.0.0'))
    const host = await startHost({ trustedAddresses: () => (isTrusted ? addresses : []) })
    const members = new Set([host.self, target.self])
    attach(target, members)
    const node = attach(host, members, CLUSTER, tenant)
    node.link.transport.dial(target.self, addresses)
    const result = await until('the dial', () =>
      node.events.find(({ type }) => type === 'connected' || type === 'dial-failed'),
    )
    expect(result.type).toBe(outcome)
  })
})
