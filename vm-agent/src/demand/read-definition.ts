import { digestText } from '@muster/contexts/context/digest.ts'
import { DEFINITION_PROTOCOL } from '@muster/mesh/node/program-requests.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { askProgram } from './ask-program.ts'
import type { ClusterSession } from './demand-service.ts'

/** Whoever needs longer is passed over. */
const ASK_LIMIT_MS = 10_000

/** The whole definition of a cluster; undefined while nobody gives it. Rejects with the reason of the signal only. */
export type ReadDefinition = (session: ClusterSession, signal: AbortSignal) => Promise<ClusterDefinition | undefined>

/**
 * Members get a signed definition without what only the head and the cloud agents need; it has the hash of the whole one. That is
 * asked for once for each version: of the cloud agents, those of the own cloud first, then of the coordinator.
 */
export function createDefinitionReader(clock: Clock): ReadDefinition {
  let known: { readonly digest: string; readonly definition: ClusterDefinition | undefined } | undefined

  return async (session, signal) => {
    const signed = session.mesh.definition()
    const digest = signed?.document
    if (signed === undefined || digest === undefined) return undefined
    if (known?.digest === digest) return known.definition
    const own = session.mesh.membership()?.slot.cloud
    const clouds = signed.clouds.toSorted((left, right) => Number(right.name === own) - Number(left.name === own))
    for (const peer of [...clouds.flatMap(({ agents }) => agents.map((agent) => agent.peer)), signed.coordinator]) {
      const question = { peer, protocol: DEFINITION_PROTOCOL, body: new Uint8Array(), limitMs: ASK_LIMIT_MS }
      const text = new TextDecoder().decode(await askProgram(clock, session, question, signal))
      // One that has not heard of this version yet, or lies, gives another text.
      if (digestText(text) !== digest) continue
      known = { digest, definition: decodeJson(ClusterDefinition, text) }
      return known.definition
    }
    return undefined
  }
}
