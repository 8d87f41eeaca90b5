import type { ClusterMesh } from '@muster/protocol/wire/clusters/cluster-mesh.ts'
import { STALE_AFTER_MS } from '../../status/staleness.ts'
import { formatShortDuration } from './format-member.ts'

/** Explanation of why a view may be out of date. */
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
      'The coordinator receives no updates from this cluster until it has a new certificate. The members may still be healthy.',
  },
  refused: {
    title: 'This cluster rejected the coordinator',
    detail:
      'The coordinator no longer receives updates. Its log shows which member rejected it and why. The members may still be healthy.',
  },
  left: {
    title: 'The coordinator has left this cluster',
    detail: 'The coordinator no longer receives updates. The members may still be healthy.',
  },
}

/**
 * Returns the reason why the displayed data may be out of date, or undefined if it is current.
 *
 * @param receivedAt - time of the last response, in epoch milliseconds
 */
export function findStaleness(phase: ClusterMesh['phase'], receivedAt: number, now: number): Staleness | undefined {
  const ageMs = now - receivedAt
  if (ageMs > STALE_AFTER_MS) {
    return {
      title: `No response from the coordinator for ${formatShortDuration(ageMs)}`,
      detail: 'Showing the last known state. Retrying automatically.',
    }
  }
  return phase === 'member' ? undefined : PHASES[phase]
}
