import type { ClusterMesh } from '@muster/protocol/wire/cluster-mesh.ts'
import { shortSpan } from './member-words.ts'

/** Data older than this is not shown as if it held. */
export const STALE_AFTER_MS = 40_000

/** Why a view must not be taken for the present. */
export interface Staleness {
  readonly title: string
  readonly detail: string
}

const PHASES: Readonly<Record<Exclude<ClusterMesh['phase'], 'member'>, Staleness>> = {
  joining: {
    title: 'The coordinator is joining this cluster',
    detail: 'This data may be out of date or incomplete. Joining takes a few seconds after the coordinator starts.',
  },
  lapsed: {
    title: 'The coordinator’s membership has expired',
    detail:
      'It receives no updates from this cluster until it has a new certificate. The members may still be healthy.',
  },
  refused: {
    title: 'This cluster rejected the coordinator',
    detail:
      'It no longer receives updates. Its log shows which member rejected it and why. The members may still be healthy.',
  },
  left: {
    title: 'The coordinator has left this cluster',
    detail: 'It no longer receives updates. The members may still be healthy.',
  },
}

/**
 * Why what is shown may no longer hold; undefined when it does.
 *
 * @param receivedAt - of the last answer, epoch milliseconds
 */
export function findStaleness(phase: ClusterMesh['phase'], receivedAt: number, now: number): Staleness | undefined {
  const ageMs = now - receivedAt
  if (ageMs > STALE_AFTER_MS) {
    return {
      title: `No response from the coordinator for ${shortSpan(ageMs)}`,
      detail: 'Showing the last known state. Retrying automatically.',
    }
  }
  return phase === 'member' ? undefined : PHASES[phase]
}
