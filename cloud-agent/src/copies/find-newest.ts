import type { MeshNode } from '@muster/mesh/mesh.ts'
import { createCopyRequests } from '@muster/mesh/node/copy-requests.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import type { ClusterSlot } from '@muster/protocol/wire/clusters.ts'
import type { KeptCopy } from '@muster/protocol/wire/kept-copies.ts'
import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import { colleaguesOf } from '../owner/colleagues.ts'

/** What is looked for, and what is here. */
export interface CopySearch {
  readonly deployment: Deployment
  readonly slot: ClusterSlot
  /** Digests of copies that cannot be used. */
  readonly except: readonly string[]
  readonly local: KeptCopy | undefined
  readonly node: Pick<MeshNode, 'programs'>
}

/** The newest copy of all agents. */
export interface FoundCopy {
  readonly copy: KeptCopy | undefined
  /** Its bytes, unless it is here already. */
  readonly sealed?: Uint8Array
  /** Clouds whose agents do not answer. */
  readonly silent: readonly string[]
}

const ANSWER_LIMIT_MS = 10_000
const READ_LIMIT_MS = 240_000

/** Asks the agents of the other clouds whether they have a newer copy, and gets it. @throws the signal's reason */
export async function findNewest(
  { deployment, slot, except, local, node }: CopySearch,
  clock: Clock,
  signal: AbortSignal,
): Promise<FoundCopy> {
  const requests = createCopyRequests(node.programs)
  const colleagues = colleaguesOf(deployment)
  const answers = await Promise.all(
    colleagues.map(({ peer }) =>
      within(clock, ANSWER_LIMIT_MS, signal, (limit) => requests.newest(peer, slot, except, limit)),
    ),
  )
  const silent = colleagues.filter((_, index) => answers[index] === undefined).map(({ cloud }) => cloud)
  const offers = colleagues.flatMap(({ peer, cloud }, index) => {
    const copy = answers[index]?.copy
    return copy === undefined ? [] : [{ copy, peer, cloud }]
  })
  const better = offers
    .filter(({ copy }) => local === undefined || isNewer(copy, local))
    .toSorted((left, right) => (isNewer(left.copy, right.copy) ? -1 : 1))
  for (const { copy, peer, cloud } of better) {
    const sealed = await within(clock, READ_LIMIT_MS, signal, (limit) => requests.read(peer, slot, copy, limit))
    if (sealed !== undefined) return { copy, sealed, silent }
    // It may have the only copy, which is worth waiting for.
    silent.push(cloud)
  }
  return { copy: local, silent }
}

/** The copy of the later machine; of one machine, the later copy. */
function isNewer(left: KeptCopy, right: KeptCopy): boolean {
  const generations = left.slot.generation - right.slot.generation
  return generations === 0 ? Date.parse(left.takenAt) > Date.parse(right.takenAt) : generations > 0
}

/** Undefined when the other agent does not answer as it should in time. */
async function within<T>(
  clock: Clock,
  limitMs: number,
  signal: AbortSignal,
  ask: (limit: AbortSignal) => Promise<T>,
): Promise<T | undefined> {
  const limit = timeoutSignal(clock, limitMs, signal)
  try {
    return await ask(limit.signal)
  } catch (error) {
    signal.throwIfAborted()
    if (error instanceof CodedError || limit.signal.aborted) return undefined
    throw error
  } finally {
    limit.cancel()
  }
}
