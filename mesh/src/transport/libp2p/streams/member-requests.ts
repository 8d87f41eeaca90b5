import { type Clock, intervalSignal, timeoutSignal } from '@muster/runtime/time/clock.ts'
import type { MeshResponse } from '../../../membership/member-messages.ts'
import {
  decodeRequest,
  decodeResponse,
  encodeRequest,
  encodeResponse,
  MAX_MEMBER_BYTES,
} from '../../../membership/request-codec.ts'
import type { PeerId } from '../../../trust/membership.ts'
import type { MemberTransport, MemberTransportEvent } from '../../network-host.ts'
import { resetOnAbort } from '../../reset-on-abort.ts'
import type { FrameProtocol, FrameStream, Streams } from '../../streams.ts'

/** Protocol for requests between members, with one request and response per stream. */
export const MEMBER_PROTOCOL: FrameProtocol = {
  name: '/muster/member/1',
  maxFrameBytes: MAX_MEMBER_BYTES,
  deadlineMs: 15_000,
  maxPerPeer: 32,
}

/** Requests and responses of one cluster, see `Transport`. */
export interface MemberRequests extends Pick<MemberTransport, 'request' | 'respond'> {
  /** Handles a request on a `MEMBER_PROTOCOL` stream. */
  serve(stream: FrameStream): Promise<void>
}

/** @param open - opens a stream of `MEMBER_PROTOCOL` */
export function createMemberRequests(
  open: (peer: PeerId, signal: AbortSignal) => ReturnType<Streams['open']>,
  clock: Clock,
  emit: (event: MemberTransportEvent) => void,
): MemberRequests {
  const pending = new Map<
    number,
    { readonly peer: PeerId; readonly resolve: (response: MeshResponse | undefined) => void }
  >()
  let count = 0
  return {
    request(peer, id, body, timeoutMs) {
      const deadline = intervalSignal(clock, timeoutMs)
      send(() => open(peer, deadline.signal), encodeRequest(body), deadline.signal)
        .then(
          (response) => emit({ type: 'responded', peer, id, body: response }),
          () => emit({ type: 'request-failed', peer, id }),
        )
        .finally(deadline.cancel)
    },
    respond(peer, id, body) {
      const waiting = pending.get(id)
      if (waiting?.peer === peer) waiting.resolve(body)
    },
    async serve(stream) {
      const frame = await stream.receive()
      if (frame === undefined) return
      const body = decodeRequest(frame)
      count += 1
      const id = count
      const late = timeoutSignal(clock, MEMBER_PROTOCOL.deadlineMs)
      const response = await new Promise<MeshResponse | undefined>((resolve) => {
        pending.set(id, { peer: stream.peer, resolve })
        late.signal.addEventListener('abort', () => resolve(undefined), { once: true })
        emit({ type: 'requested', peer: stream.peer, id, body })
      })
      late.cancel()
      pending.delete(id)
      if (response !== undefined) await stream.send(encodeResponse(response))
    },
  }
}

async function send(open: () => Promise<FrameStream>, request: Uint8Array, signal: AbortSignal): Promise<MeshResponse> {
  const stream = await open()
  return await resetOnAbort(stream, signal, async () => {
    await stream.send(request)
    const frame = await stream.receive()
    const response = decodeResponse(frame ?? new Uint8Array())
    await stream.close()
    return response
  })
}
