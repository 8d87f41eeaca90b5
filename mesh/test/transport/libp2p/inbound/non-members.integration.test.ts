import { gossipsub, StrictNoSign } from '@libp2p/gossipsub'
import { identify } from '@libp2p/identify'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { createLibp2p } from 'libp2p'
import { describe, expect, onTestFinished, test } from 'vitest'
import { encodeRequest } from '../../../../src/membership/request-codec.ts'
import { prefixed } from '../../../../src/transport/libp2p/streams/frame-reader.ts'
import type { FrameProtocol } from '../../../../src/transport/streams.ts'
import { attach, CLUSTER, connect, recordBy, startHost, startPair, type TestNode, TOPIC } from '../hosts.ts'
import { until } from '../until.ts'

const SYNC: FrameProtocol = { name: '/muster/sync/1', maxFrameBytes: 1024, deadlineMs: 10_000, maxPerPeer: 4 }
const JOIN: FrameProtocol = { ...SYNC, name: '/muster/join/1', isOpenToNonMembers: true }

/** Starts a plain libp2p node that is not part of Muster. */
async function startRaw() {
  const node = await createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    services: {
      identify: identify(),
      pubsub: gossipsub({ globalSignaturePolicy: StrictNoSign, allowPublishToZeroTopicPeers: true }),
    },
  })
  onTestFinished(() => node.stop())
  return node
}

type Raw = Awaited<ReturnType<typeof startRaw>>

/** Sends bytes to a protocol and returns the response. */
async function dispatch(raw: Raw, node: TestNode, protocol: string, bytes: Uint8Array): Promise<string> {
  const addresses = node.host.addresses().map((one) => multiaddr(`${one}/p2p/${node.self}`))
  const connection = await raw.dial(addresses)
  const stream = await connection.newStream(protocol).catch(() => undefined)
  if (stream === undefined) return 'not spoken'
  let response = ''
  const ended = new Promise<void>((resolve) => stream.addEventListener('close', () => resolve()))
  stream.addEventListener('message', ({ data }) => {
    response += Buffer.from(data.subarray()).toString('hex')
  })
  if (stream.status !== 'open') return 'reset'
  stream.send(bytes)
  const reported = until('an answer', () => (response === '' ? undefined : response))
  return Promise.race([ended.then(() => 'reset'), reported])
}

const named = (frame: Uint8Array, cluster = CLUSTER) =>
  Uint8Array.from([...prefixed(new TextEncoder().encode(cluster)), ...prefixed(frame)])

describe('a non-member', () => {
  test('can only open the protocols open to non-members', async () => {
    const [node, other] = await startPair()
    await connect(node, other)
    node.link.streams.serve(SYNC, (stream) => stream.send(Uint8Array.of(1)))
    node.link.streams.serve(JOIN, (stream) => stream.send(Uint8Array.of(2)))
    const raw = await startRaw()
    const probe = encodeRequest({ type: 'probe', suspected: undefined })
    expect(await dispatch(raw, node, '/muster/member/1', named(probe))).toBe('reset')
    expect(await dispatch(raw, node, SYNC.name, named(probe))).toBe('reset')
    expect(await dispatch(raw, node, JOIN.name, named(probe, 'clu_other'))).toBe('reset')
    expect(await dispatch(raw, node, JOIN.name, named(probe))).toBe('0000000102')
    expect(node.events.filter(({ type }) => type === 'requested')).toEqual([])
  })

  test('neither sends nor receives gossip', async () => {
    const [node, other] = await startPair()
    for (const { link } of [node, other]) link.transport.subscribe(TOPIC)
    await connect(node, other)
    const raw = await startRaw()
    const seen: string[] = []
    raw.services.pubsub.addEventListener('message', ({ detail }) => seen.push(detail.topic))
    raw.services.pubsub.subscribe(TOPIC)
    const reported = Promise.withResolvers<readonly string[]>()
    raw.addEventListener('peer:identify', ({ detail }) => reported.resolve(detail.protocols))
    await raw.dial(node.host.addresses().map((one) => multiaddr(`${one}/p2p/${node.self}`)))
    const protocols = await reported.promise
    const gossip = protocols.find((one) => one.startsWith('/muster/gossip/'))
    expect(gossip).toBeDefined()
    expect(protocols.join()).not.toContain(CLUSTER)
    raw.services.pubsub.protocols = [gossip ?? '']
    expect(await dispatch(raw, node, gossip ?? '', Uint8Array.of(0))).toBe('reset')
    let sequence = 0
    await until('a message', () => {
      sequence += 1
      node.link.transport.publish(TOPIC, recordBy(node, sequence))
      void raw.services.pubsub.publish(TOPIC, recordBy(other, sequence).bytes)
      return other.events.find(({ type }) => type === 'message')
    })
    expect(seen).toEqual([])
    expect(node.gate.received).toEqual([])
  })

  test('may send any bytes to any protocol without harm to the node', async () => {
    const [node, other] = await startPair()
    await connect(node, other)
    node.link.streams.serve(JOIN, async (stream) => {
      for (let frame = await stream.receive(); frame !== undefined; frame = await stream.receive()) void frame
    })
    const raw = await startRaw()
    const header = prefixed(new TextEncoder().encode(CLUSTER))
    const attacks = [
      Uint8Array.of(0xff, 0xff, 0xff, 0xff),
      systemRandom.bytes(5_000),
      Uint8Array.from([...header, 0xff, 0xff, 0xff, 0xff]),
      prefixed(new Uint8Array(300)),
    ]
    for (const attack of attacks) {
      for (const name of ['/muster/member/1', JOIN.name]) {
        expect(await dispatch(raw, node, name, attack), `${name} ${attack.length}`).toBe('reset')
      }
      const connection = raw.getConnections()[0]
      await dispatch(raw, node, '/muster/hello/1', attack)
      await until('the end of the connection', () => (connection?.status === 'open' ? undefined : true))
    }
    node.link.transport.request(other.self, 1, { type: 'peers' }, 10_000)
    const requested = await other.reported('requested')
    other.link.transport.respond(node.self, requested.id, { type: 'peers', peers: [] })
    await node.reported('responded')
    expect(node.events.some(({ type }) => type === 'disconnected')).toBe(false)
  })

  test('that opens many idle streams is disconnected', async () => {
    const [node] = await startPair()
    node.link.streams.serve(JOIN, async (stream) => {
      await stream.receive()
      await stream.send(Uint8Array.of(2))
    })
    const raw = await startRaw()
    const connection = await raw.dial(node.host.addresses().map((one) => multiaddr(`${one}/p2p/${node.self}`)))
    for (let count = 0; count < 20; count++) connection.newStream(JOIN.name).catch(() => undefined)
    await until('its end', () => (connection.status === 'open' ? undefined : true))
    // Other peers are still served.
    const other = await startRaw()
    expect(await dispatch(other, node, JOIN.name, named(Uint8Array.of(1)))).toBe('0000000102')
  })

  test('that stays idle is disconnected after half a minute', async () => {
    const clock = createVirtualClock()
    const host = await startHost({}, clock)
    attach(host, new Set([host.self]))
    const raw = await startRaw()
    const connection = await raw.dial(host.addresses().map((one) => multiaddr(`${one}/p2p/${host.self}`)))
    await until('the connection', () => host.connections().find(({ peer }) => peer === raw.peerId.toString()))
    await clock.advance(25_000)
    expect(connection.status).toBe('open')
    await clock.advance(15_000)
    await until('its end', () => (connection.status === 'open' ? undefined : true))
    await until('its end on the other side', () => (host.connections().length === 0 ? true : undefined))
  })
})
