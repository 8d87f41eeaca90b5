import { MeshError } from '@muster/mesh/fault.ts'
import type { Mesh, MeshNode, PeerId } from '@muster/mesh/mesh.ts'
import { CONTEXT_PROTOCOL } from '@muster/mesh/node/program-requests.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { AssignmentNews, type AssignmentRequest, MAX_ASSIGNMENT_WAIT_MS } from '@muster/protocol/wire/assignments.ts'
import { createPace } from '@muster/runtime/async/token-bucket.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { type Backoff, backoffMs } from '@muster/runtime/time/retry.ts'

/** How long cloud agents are waited for; `Backoff`: after all agents of the cloud have failed. */
export interface AskingWaits extends Backoff {
  /** How long an agent may keep a question while it has no news. */
  readonly newsMs: number
  /** Beyond that; then the agent counts as silent. */
  readonly graceMs: number
}

export const DEFAULT_WAITS: AskingWaits = {
  newsMs: MAX_ASSIGNMENT_WAIT_MS,
  graceMs: 15_000,
  baseMs: 1_000,
  maxMs: 60_000,
}

/** Limit for an agent that answers each question at once. */
const PACE = { burst: 20, perSecond: 0.5 } as const

/**
 * The cloud agents that can tell this machine what it shall be, the one that has admitted it first. None while it is no
 * member, and none for a machine that the coordinator has admitted: that one has its context from its owner.
 */
export function agentsFor(mesh: Pick<Mesh, 'phase' | 'membership' | 'definition'>): readonly PeerId[] {
  const membership = mesh.membership()
  if (membership === undefined || mesh.phase().phase !== 'member') return []
  const { slot, issuer } = membership
  const cloud = mesh.definition()?.clouds.find(({ name }) => name === slot.cloud)
  const peers = (cloud?.agents ?? []).map(({ peer }) => peer)
  return peers.includes(issuer) ? [issuer, ...peers.filter((peer) => peer !== issuer)] : []
}

/** One question to one of these agents. */
export interface CloudAgentQuestion {
  readonly node: Pick<MeshNode, 'programs'>
  /** One or more. */
  readonly agents: readonly PeerId[]
  readonly request: Omit<AssignmentRequest, 'waitMs'>
}

/**
 * Asks one agent at a time, and the next one after a failure.
 *
 * @returns undefined when there is nothing new, or it did not answer as it should; after a wait, when all have failed
 * @throws the signal's reason
 */
export type AskCloudAgent = (question: CloudAgentQuestion, signal: AbortSignal) => Promise<AssignmentNews | undefined>

export function createCloudAgentAsking(
  deps: { readonly clock: Clock; readonly random: Random; readonly log: Log },
  waits: AskingWaits,
): AskCloudAgent {
  const { clock, random, log } = deps
  const pace = createPace(clock, PACE)
  /** In a row. */
  let failures = 0
  return async ({ node, agents, request }, signal) => {
    const agent = agents[failures % agents.length] ?? ''
    await pace(signal)
    const limit = timeoutSignal(clock, waits.newsMs + waits.graceMs, signal)
    try {
      const question = new TextEncoder().encode(JSON.stringify({ ...request, waitMs: waits.newsMs }))
      const bytes = await node.programs.ask(agent, CONTEXT_PROTOCOL, question, limit.signal)
      const answer = decodeJson(AssignmentNews, bytes)
      if (answer === undefined && bytes.length > 0)
        throw new MeshError('malformed', 'The answer of the cloud agent is not an assignment')
      if (failures > 0) log.info({ agent }, 'a cloud agent answers again')
      failures = 0
      return answer
    } catch (error) {
      signal.throwIfAborted()
      if (!(error instanceof CodedError) && !limit.signal.aborted) throw error
      if (failures === 0) log.warn({ agent, error }, 'the cloud agent does not answer; asking again')
      failures += 1
    } finally {
      limit.cancel()
    }
    const rounds = failures / agents.length
    if (Number.isInteger(rounds)) await clock.sleep(backoffMs(rounds - 1, waits, random), signal)
    return undefined
  }
}
