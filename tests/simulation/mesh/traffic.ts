import type { MeshRequest, MeshResponse } from '@muster/mesh/internal/membership/member-messages.ts'

/**
 * Bytes that one message costs on a connection beside its content, as the receiver's socket counts them. A frame of
 * yamux has a header of 12, a noise message a length of 2 and a tag of 16; one frame is one noise message here, while
 * js-libp2p puts several in one under load.
 */
export const FRAME_BYTES = 12 + 2 + 16
/** IPv4 and TCP with timestamps: one segment with the message, and the acknowledgement of one that was sent. */
export const SEGMENT_BYTES = 52
/** A gossip message beside record and topic: protobuf tags and lengths of the RPC, the message and its two fields. */
const GOSSIP_FIELDS_BYTES = 12
/** `muster/1/CLUSTER/directory` with a cluster identifier of 20 characters. */
const TOPIC_BYTES = 40
/** A ping or a pong of the control stream: length, type and number. */
const PING_BYTES = 6
/** A connection costs one ping exchange per interval, whichever end starts it. */
const PING_INTERVAL_MS = 12_000
/** Opening a stream: the names of multistream-select and of the protocol, the window update and the end of the stream. */
const STREAM_BYTES = 20 + 20 + 3 * FRAME_BYTES
const MESH = 6
/** Gossipsub announces a message once, to one member outside the mesh; its id has 16 bytes. */
const ANNOUNCEMENT_BYTES = 16 + 4 + TOPIC_BYTES + FRAME_BYTES

/** What one machine received, by cause. */
export interface Traffic {
  gossipBytes: number
  syncBytes: number
  requestBytes: number
  /** Messages, each one segment on the wire. */
  messages: number
}

/** Returns zeroed counters. */
export function noTraffic(): Traffic {
  return { gossipBytes: 0, syncBytes: 0, requestBytes: 0, messages: 0 }
}

/**
 * Counts a received copy of a record, whether the first or a duplicate.
 *
 * @param degree - neighbors that follow the topic
 */
export function countGossip(traffic: Traffic, recordBytes: number, degree: number): void {
  const outside = Math.max(0, degree - MESH) / Math.max(1, degree)
  traffic.gossipBytes += recordBytes + TOPIC_BYTES + GOSSIP_FIELDS_BYTES + FRAME_BYTES
  traffic.gossipBytes += (outside * ANNOUNCEMENT_BYTES) / MESH
  traffic.messages += 1
}

/** Counts a received sync message. @param isFirst - whether it opens the stream or is the first response on it */
export function countSync(traffic: Traffic, bytes: number, isFirst: boolean): void {
  traffic.syncBytes += bytes + FRAME_BYTES + (isFirst ? STREAM_BYTES : 0)
  traffic.messages += 1
}

const NUMBER_BYTES = 6
const PEER_BYTES = 34
const ADDRESS_BYTES = 36

/** Counts a received request or response. */
export function countRequest(traffic: Traffic, body: MeshRequest | MeshResponse): void {
  traffic.requestBytes += FRAME_BYTES + NUMBER_BYTES + bodyBytes(body)
  traffic.messages += 1
}

function bodyBytes(body: MeshRequest | MeshResponse): number {
  if (body.type === 'indirect-probe') return PEER_BYTES
  if (body.type === 'probe') return body.suspected === undefined ? 2 : 16
  return 'peers' in body
    ? body.peers.reduce((sum, { addresses }) => sum + PEER_BYTES + addresses.length * ADDRESS_BYTES, 2)
    : 2
}

/** Returns the ping bytes received per second. @param connections - number of open connections */
export function pingBytesPerSecond(connections: number): number {
  return (connections * (PING_BYTES + FRAME_BYTES) * 1_000) / PING_INTERVAL_MS
}

/** Segments of pings received in a second. */
export function pingsPerSecond(connections: number): number {
  return (connections * 1_000) / PING_INTERVAL_MS
}
