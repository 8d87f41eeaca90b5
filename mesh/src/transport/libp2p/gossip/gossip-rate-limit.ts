import type { Stream } from '@libp2p/interface'
import { createRateLimit, type Rate } from '@muster/runtime/async/token-bucket.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { MeshError } from '../../../mesh-error.ts'

/**
 * Gossip rate limit per neighbor, in bytes. All records of a 1000-member cluster total about 1 MiB per 30 s. The limit
 * is needed because gossipsub buffers everything that it has not validated yet.
 */
export const GOSSIP_RATE: Rate = { perSecond: 1024 * 1024, burst: 8 * 1024 * 1024 }

/** Resets a gossip stream that exceeds the rate. While its connection is open, the stream is opened again later. */
export async function limitGossipRate(stream: Stream, clock: Clock, rate: Rate): Promise<void> {
  // The first listener starts the flow of data, so gossipsub has to add its own first.
  await clock.sleep(0)
  const isWithinRate = createRateLimit(clock, rate)
  const count = ({ data }: { readonly data: { readonly byteLength: number } }) => {
    if (isWithinRate(data.byteLength)) return
    stream.removeEventListener('message', count)
    stream.abort(new MeshError('refused', 'Gossip rate limit exceeded'))
  }
  if (stream.status === 'open') stream.addEventListener('message', count)
}
