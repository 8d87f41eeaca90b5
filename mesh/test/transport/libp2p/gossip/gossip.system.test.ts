import { gossipsub } from '@libp2p/gossipsub'
import type { Connection, PeerId } from '@libp2p/interface'
import { expect, onTestFinished, test, vi } from 'vitest'
import { connect, recordBy, startNodes, startPair, TOPIC } from '../hosts.ts'
import { until } from '../until.ts'

test('a message reaches ten nodes over a chain of connections, each of them once', async () => {
  const nodes = await startNodes(10)
  for (const { link } of nodes) link.transport.subscribe(TOPIC)
  await Promise.all(nodes.slice(1).map((node, index) => connect(node, nodes[index] ?? node)))
  const [first] = nodes
  if (first === undefined) throw new Error('ten nodes were started')
  const seen = (sequence: number) =>
    nodes.map(
      ({ events }) =>
        events.filter((event) => event.type === 'message' && event.message.record.sequence === sequence).length,
    )
  const isEverywhere = (sequence: number) =>
    seen(sequence)
      .slice(1)
      .every((count) => count === 1)
  // Gossip streams open after `connected`, so earlier messages may be lost.
  let last = 0
  await until('the mesh', () => {
    last += 1
    first.link.transport.publish(TOPIC, recordBy(first, last))
    return Array.from({ length: last }, (_, index) => index + 1).some(isEverywhere) ? true : undefined
  })
  await until('the last message everywhere', () => (isEverywhere(last) ? true : undefined))
  expect(seen(last)).toEqual([0, ...Array.from({ length: 9 }, () => 1)])
})

test('a rejected message is not forwarded, and a neighbor that keeps sending some is dropped', async () => {
  const [left, middle, right] = await startNodes(3)
  if (left === undefined || middle === undefined || right === undefined) throw new Error('three nodes were started')
  for (const { link } of [left, middle, right]) link.transport.subscribe(TOPIC)
  await connect(left, middle)
  await connect(middle, right)
  middle.gate.verdict = 'reject'
  let sequence = 0
  const seen: number[] = []
  await until('silence after the first messages', () => {
    sequence += 1
    left.link.transport.publish(TOPIC, recordBy(left, sequence))
    seen.push(middle.gate.received.length)
    return seen.length > 60 && seen.at(-60) === seen.at(-1) && (seen.at(-1) ?? 0) > 0 ? true : undefined
  })
  expect(right.gate.received).toEqual([])
})

test('gossip continues when both have dialed and one connection is closed', async () => {
  const [left, right] = await startPair()
  for (const { link } of [left, right]) link.transport.subscribe(TOPIC)
  left.link.transport.dial(right.self, right.host.addresses())
  right.link.transport.dial(left.self, left.host.addresses())
  await Promise.all([left.reported('connected', right.self), right.reported('connected', left.self)])
  await until('one connection', () => (left.host.connections().length === 1 ? true : undefined))
  for (const [from, to] of [
    [left, right],
    [right, left],
  ] as const) {
    let sequence = 0
    await until('a message', () => {
      sequence += 1
      from.link.transport.publish(TOPIC, recordBy(from, sequence))
      return to.events.find(({ type }) => type === 'message')
    })
  }
  for (const { events } of [left, right]) {
    expect(events.filter(({ type }) => type === 'connected')).toHaveLength(1)
    expect(events.filter(({ type }) => type === 'disconnected')).toHaveLength(0)
  }
})

/** The private members of gossipsub in which the race below takes place. */
interface Racing {
  readonly topics: ReadonlyMap<string, unknown>
  createOutboundStream(peer: PeerId, connection: Connection): Promise<void>
  handlePeerReadStreamError(error: Error, peer: PeerId): void
}

// When a duplicate connection closes, the error of its stream can arrive after gossip has moved to the other connection.
test('gossip recovers if an old stream fails while the new one is being opened', async () => {
  const [left, right] = await startPair()
  const logger = { forComponent: () => () => undefined }
  const prototype: Racing = Object.getPrototypeOf(gossipsub()({ logger } as never))
  const open = prototype.createOutboundStream
  let hasFailed = false
  const spy = vi.spyOn(prototype, 'createOutboundStream').mockImplementation(function (this: Racing, peer, connection) {
    const isFollower = [left, right].every(({ self }) => peer.toString() <= self)
    if (hasFailed || !isFollower) return open.call(this, peer, connection)
    const newStream: Connection['newStream'] = async (...request) => {
      await until("the leader's subscription", () => this.topics.get(TOPIC))
      this.handlePeerReadStreamError(new Error('the connection has closed'), peer)
      hasFailed = true
      return await connection.newStream(...request)
    }
    return open.call(this, peer, { ...connection, newStream })
  })
  onTestFinished(() => spy.mockRestore())
  for (const { link } of [left, right]) link.transport.subscribe(TOPIC)
  await connect(left, right)
  let sequence = 0
  await until('messages in both directions', () => {
    sequence += 1
    for (const node of [left, right]) node.link.transport.publish(TOPIC, recordBy(node, sequence))
    return [left, right].every(({ events }) => events.some(({ type }) => type === 'message')) || undefined
  })
  expect(hasFailed).toBe(true)
})
