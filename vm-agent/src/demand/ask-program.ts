import { MeshError } from '@muster/mesh/fault.ts'
import type { MeshNode, PeerId } from '@muster/mesh/mesh.ts'
import { SCALING_PROTOCOL } from '@muster/mesh/node/program-requests.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { ScaleAnswer, type ScaleRequest } from '@muster/protocol/wire/scaling.ts'
import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import type { ClusterSession } from './demand-service.ts'

/** A request of the head to the program of another member. */
export interface ProgramQuestion {
  readonly peer: PeerId
  readonly protocol: Parameters<MeshNode['programs']['ask']>[1]
  readonly body: Uint8Array
  /** Nobody waits longer for the answer. */
  readonly limitMs: number
}

/** Asks a cloud agent; undefined when no answer comes in time, or none that can be read. Rejects with the signal's reason only. */
export type AskAgent = (
  session: ClusterSession,
  agent: PeerId,
  request: ScaleRequest,
  signal: AbortSignal,
) => Promise<ScaleAnswer | undefined>

/** An agent is left out of a decision when it needs longer. */
export const AGENT_LIMIT_MS = 5_000

/**
 * @returns undefined when the member refuses, or does not answer in time
 * @throws the signal's reason
 */
export async function askProgram(
  clock: Clock,
  { node }: ClusterSession,
  { peer, protocol, body, limitMs }: ProgramQuestion,
  signal: AbortSignal,
): Promise<Uint8Array | undefined> {
  const limit = timeoutSignal(clock, limitMs, signal)
  try {
    return await node.programs.ask(peer, protocol, body, limit.signal)
  } catch (error) {
    signal.throwIfAborted()
    if (!(error instanceof MeshError) && !limit.signal.aborted) throw error
    return undefined
  } finally {
    limit.cancel()
  }
}

/** Asks cloud agents through the mesh. */
export function createAskAgent(clock: Clock): AskAgent {
  return async (session, peer, request, signal) => {
    const body = new TextEncoder().encode(JSON.stringify(request))
    const question = { peer, protocol: SCALING_PROTOCOL, body, limitMs: AGENT_LIMIT_MS }
    return decodeJson(ScaleAnswer, await askProgram(clock, session, question, signal))
  }
}
