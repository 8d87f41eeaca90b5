import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import { MeshError } from '../src/mesh-error.ts'
import type { FrameProtocol, FrameStream } from '../src/transport/streams.ts'
import type { PeerId } from '../src/trust/membership.ts'

/** Maximum number of unread frames in one direction. Beyond it, the sender waits. */
const WINDOW_FRAMES = 4

/** Both ends of a frame stream within one process. */
export interface FramePair {
  /** The end that opened the stream; its `peer` is the other one. */
  readonly opener: FrameStream
  readonly responder: FrameStream
  /** Closes the responder's end. Frames that still arrive there are dropped. */
  finish(): void
  /** Breaks the connection: both ends fail. */
  sever(): void
  /** Resolves when both directions are closed or the pair is broken; never rejects. */
  readonly ended: Promise<void>
}

/** Creates an open stream. Frames arrive without delay; only the deadline takes time. */
export function createFramePair(protocol: FrameProtocol, opener: PeerId, responder: PeerId, clock: Clock): FramePair {
  const there = createChannel()
  const back = createChannel()
  const ended = Promise.withResolvers<void>()
  const deadline = timeoutSignal(clock, protocol.deadlineMs)
  const settle = () => {
    deadline.cancel()
    ended.resolve()
  }
  const fail = (why: string) => {
    for (const channel of [there, back]) channel.fail(unreachable(protocol, why))
    settle()
  }
  const end = (channel: Channel) => {
    channel.end()
    if (there.isEnded() && back.isEnded()) settle()
  }
  deadline.signal.addEventListener('abort', () => fail(`took longer than ${protocol.deadlineMs} ms`), { once: true })
  const endOf = (peer: PeerId, out: Channel, into: Channel): FrameStream => ({
    peer,
    async send(frame) {
      if (frame.length > protocol.maxFrameBytes) throw new MeshError('too-large', `A frame of ${frame.length} bytes`)
      await out.push(Uint8Array.from(frame))
    },
    receive: () => into.take(),
    async close() {
      end(out)
    },
    reset: () => fail('was reset'),
  })
  return {
    opener: endOf(responder, there, back),
    responder: endOf(opener, back, there),
    finish() {
      end(back)
      there.discard()
    },
    sever: () => fail('lost its connection'),
    ended: ended.promise,
  }
}

/** One direction. */
interface Channel {
  push(frame: Uint8Array): Promise<void>
  take(): Promise<Uint8Array | undefined>
  end(): void
  isEnded(): boolean
  /** Does nothing once the direction was closed and all frames were read. */
  fail(error: MeshError): void
  discard(): void
}

function createChannel(): Channel {
  const frames: Uint8Array[] = []
  const takers: PromiseWithResolvers<Uint8Array | undefined>[] = []
  const senders: PromiseWithResolvers<void>[] = []
  let failure: MeshError | undefined
  let hasEnded = false
  let isDiscarding = false
  const hasCapacity = () => frames.length < WINDOW_FRAMES || isDiscarding
  const letSend = () => {
    while (senders.length > 0 && hasCapacity()) senders.shift()?.resolve()
  }
  return {
    async push(frame) {
      if (failure !== undefined) throw failure
      if (hasEnded) throw new MeshError('unreachable', 'The stream was closed for sending')
      if (isDiscarding) return
      const taker = takers.shift()
      if (taker !== undefined) return taker.resolve(frame)
      frames.push(frame)
      if (hasCapacity()) return
      const sender = Promise.withResolvers<void>()
      senders.push(sender)
      await sender.promise
    },
    async take() {
      if (failure !== undefined) throw failure
      const frame = frames.shift()
      letSend()
      if (frame !== undefined || hasEnded) return frame
      const taker = Promise.withResolvers<Uint8Array | undefined>()
      takers.push(taker)
      return taker.promise
    },
    end() {
      hasEnded = true
      for (const taker of takers.splice(0)) taker.resolve(undefined)
    },
    isEnded: () => hasEnded || failure !== undefined,
    fail(error) {
      if (hasEnded && frames.length === 0 && senders.length === 0) return
      failure ??= error
      frames.splice(0)
      for (const waiting of [...takers.splice(0), ...senders.splice(0)]) waiting.reject(error)
    },
    discard() {
      isDiscarding = true
      frames.splice(0)
      letSend()
    },
  }
}

function unreachable(protocol: FrameProtocol, why: string): MeshError {
  return new MeshError('unreachable', `A stream of ${protocol.name} ${why}`, {
    hint: 'Check whether the other machine is running and connected.',
  })
}
