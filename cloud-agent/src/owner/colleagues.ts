import { MeshError } from '@muster/mesh/fault.ts'
import { AGENT_PROTOCOL } from '@muster/mesh/node/program-requests.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { AgentAnswer, type AgentQuestion } from '@muster/protocol/wire/agent-questions.ts'
import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import type { Clusters } from '../clusters/clusters.ts'
import type { Deployment } from '../deployments/open-deployment.ts'

/** The agent of another cloud of a cluster. */
export interface Colleague {
  readonly peer: string
  /** In the definition. */
  readonly cloud: string
}

/** Asks one of them; undefined when it does not answer in time. @throws the reason of the signal */
export type AskColleague = <Question extends AgentQuestion>(
  cluster: string,
  colleague: Colleague,
  question: Question,
  signal: AbortSignal,
) => Promise<Extract<AgentAnswer, { readonly type: Question['type'] }> | undefined>

/** A person waits for the answers; consoles come from the cloud. */
const PATIENCE_MS = 5_000
const CONSOLE_PATIENCE_MS = 12_000

/** Agents of the other clouds of a cluster. */
export function colleaguesOf({ definition, cloud: own }: Deployment): readonly Colleague[] {
  return definition.clouds.flatMap(({ name, agents = [] }) =>
    name === own ? [] : agents.map(({ peer }) => ({ peer, cloud: name })),
  )
}

/** Asks through the mesh of the cluster. */
export function createAskColleague(clock: Clock, clusters: Pick<Clusters, 'nodeOf'>): AskColleague {
  return async <Question extends AgentQuestion>(
    cluster: string,
    { peer }: Colleague,
    question: Question,
    signal: AbortSignal,
  ) => {
    const limit = timeoutSignal(clock, question.type === 'console' ? CONSOLE_PATIENCE_MS : PATIENCE_MS, signal)
    try {
      const request = new TextEncoder().encode(JSON.stringify(question))
      const bytes = await clusters.nodeOf(cluster)?.programs.ask(peer, AGENT_PROTOCOL, request, limit.signal)
      const answer = bytes && decodeJson(AgentAnswer, bytes)
      const isFitting = (one: AgentAnswer): one is Extract<AgentAnswer, { readonly type: Question['type'] }> =>
        one.type === question.type
      return answer !== undefined && isFitting(answer) ? answer : undefined
    } catch (error) {
      signal.throwIfAborted()
      if (error instanceof MeshError || limit.signal.aborted) return undefined
      throw error
    } finally {
      limit.cancel()
    }
  }
}
