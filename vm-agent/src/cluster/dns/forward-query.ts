import { createSocket } from 'node:dgram'
import { connect, isIPv6 } from 'node:net'
import { type Clock, intervalSignal } from '@muster/runtime/time/clock.ts'
import type { ListenAddress } from '../listen-address.ts'
import type { DnsCarrier } from './dns-message.ts'

/** It is well below the C library's timeout of 5 s. After a failure, the client asks the server itself. */
const TIMEOUT_MS = 2_000
/** Maximum number of queries in flight. Each has its own socket, and so a random source port. */
const MAX_PENDING = 256
const LENGTH_BYTES = 2

/** Sends a query to another server. Resolves to undefined if there is no response; never rejects. */
export type Forwarder = (query: Buffer, server: ListenAddress, carrier: DnsCarrier) => Promise<Buffer | undefined>

/** Creates a forwarder that passes messages on unchanged, and caches nothing. */
export function createForwarder(clock: Clock): Forwarder {
  let pending = 0
  return async (query, server, carrier) => {
    if (pending >= MAX_PENDING) return undefined
    pending += 1
    const response = Promise.withResolvers<Buffer | undefined>()
    const deadline = intervalSignal(clock, TIMEOUT_MS)
    deadline.signal.addEventListener('abort', () => response.resolve(undefined))
    const close = (carrier === 'udp' ? sendDatagram : sendOnStream)(query, server, response.resolve)
    try {
      return await response.promise
    } finally {
      close()
      deadline.cancel()
      pending -= 1
    }
  }
}

/** Prefixes a message with its length, as TCP requires. */
export function withLength(message: Uint8Array): Buffer {
  const length = Buffer.alloc(LENGTH_BYTES)
  length.writeUInt16BE(message.length)
  return Buffer.concat([length, message])
}

type Done = (response: Buffer | undefined) => void

function sendDatagram(query: Buffer, { host, port }: ListenAddress, done: Done): () => void {
  const socket = createSocket(isIPv6(host) ? 'udp6' : 'udp4')
  socket.on('error', () => done(undefined))
  socket.on('message', (message) => {
    const hasSameId = message.subarray(0, 2).equals(query.subarray(0, 2))
    if (hasSameId) done(message)
  })
  socket.once('connect', () => socket.send(query, (error) => error !== null && done(undefined)))
  socket.connect(port, host)
  return () => socket.close()
}

function sendOnStream(query: Buffer, server: ListenAddress, done: Done): () => void {
  const socket = connect({ ...server })
  let received = Buffer.alloc(0)
  socket.on('error', () => done(undefined))
  socket.on('close', () => done(undefined))
  socket.on('data', (bytes: Buffer) => {
    received = Buffer.concat([received, bytes])
    const end = received.length < LENGTH_BYTES ? Number.POSITIVE_INFINITY : LENGTH_BYTES + received.readUInt16BE(0)
    if (received.length >= end) done(received.subarray(LENGTH_BYTES, end))
  })
  socket.write(withLength(query))
  return () => socket.destroy()
}
