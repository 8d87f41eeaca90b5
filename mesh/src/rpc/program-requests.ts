import { MeshError } from '../mesh-error.ts'
import { resetOnAbort } from '../transport/reset-on-abort.ts'
import type { FrameProtocol, Streams } from '../transport/streams.ts'
import type { PeerId } from '../trust/membership.ts'

/** Machines ask their cloud agent what they shall be; see `protocol/src/wire/assignments.ts`. */
export const CONTEXT_PROTOCOL: FrameProtocol = {
  name: '/muster/context/1',
  // A context of 1 MiB whose characters all need an escape in JSON, with its secrets.
  maxFrameBytes: 8 * 1024 * 1024,
  // Above the longest wait for an answer.
  deadlineMs: 90_000,
  maxPerPeer: 2,
}

/** Cloud agents and the coordinator give members the whole definition, whose hash is in the signed one. */
export const DEFINITION_PROTOCOL: FrameProtocol = {
  name: '/muster/definition/1',
  // The longest is 1 MB.
  maxFrameBytes: 2 * 1024 * 1024,
  deadlineMs: 15_000,
  maxPerPeer: 2,
}

/** Cloud agents of one cluster ask each other; see `protocol/src/wire/agent-questions.ts`. */
export const AGENT_PROTOCOL: FrameProtocol = {
  name: '/muster/agent/1',
  // Reports of 2000 machines, or 300 events with the ends of consoles.
  maxFrameBytes: 8 * 1024 * 1024,
  deadlineMs: 30_000,
  maxPerPeer: 4,
}

/** The head of a cluster tells cloud agents how many machines its queue needs; see `protocol/src/wire/scaling.ts`. */
export const SCALING_PROTOCOL: FrameProtocol = {
  name: '/muster/scale/1',
  maxFrameBytes: 1024 * 1024,
  deadlineMs: 15_000,
  maxPerPeer: 2,
}

/** Copies of folders go to cloud agents and back, in pieces; see `protocol/src/wire/kept-copies.ts`. */
export const BACKUP_PROTOCOL: FrameProtocol = {
  name: '/muster/keep/1',
  // A piece of 3 MiB as base64url.
  maxFrameBytes: 5 * 1024 * 1024,
  // An agent may have to get a copy from another one first.
  deadlineMs: 300_000,
  maxPerPeer: 2,
}

/** One request and one answer between programs of two members, beside the traffic of the mesh itself. */
export interface ProgramRequests {
  /**
   * Asks a member, which is dialed if there is no connection.
   *
   * @throws {MeshError} unreachable, refused, too-large; the reason of the signal
   */
  send(peer: PeerId, protocol: FrameProtocol, request: Uint8Array, signal: AbortSignal): Promise<Uint8Array>
  /**
   * Answers requests of members. Once for each protocol.
   *
   * @param answer - may wait as long as the protocol allows; when it rejects, the stream is reset
   */
  serve(protocol: FrameProtocol, response: RequestHandler): void
}

/** Answers one request. The signal aborts when nobody waits for the answer any more. */
export type RequestHandler = (request: Uint8Array, peer: PeerId, signal: AbortSignal) => Promise<Uint8Array>

/** `ProgramRequests` over the streams of a cluster. */
export function createProgramRequests(streams: Streams): ProgramRequests {
  return {
    async send(peer, protocol, request, signal) {
      const stream = await streams.open(peer, protocol, { signal })
      return await resetOnAbort(stream, signal, async () => {
        await stream.send(request)
        const response = await stream.receive()
        if (response === undefined) throw new MeshError('unreachable', 'The other member closed without an answer')
        await stream.close()
        return response
      })
    },
    serve(protocol, response) {
      streams.serve(protocol, async (stream) => {
        const request = await stream.receive()
        if (request === undefined) return
        const gone = new AbortController()
        const end = () => gone.abort(new DOMException('the asker is gone', 'AbortError'))
        // Nothing follows a request but the end of the stream.
        void stream.receive().then(end, end)
        await stream.send(await response(request, stream.peer, gone.signal))
      })
    },
  }
}
