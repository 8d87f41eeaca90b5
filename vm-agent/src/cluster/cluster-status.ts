import { type Static, Type } from 'typebox'
import type { Standing } from './compare-context.ts'
import { formatMembership, type MeshView } from './mesh-view.ts'

const Text = Type.String({ maxLength: 2_000 })

/** Cluster membership of a running agent, and the values its context is waiting for. */
export const ClusterStatus = Type.Object({
  phase: Text,
  cluster: Type.Union([Text, Type.Null()]),
  /** Human-readable summary. */
  text: Text,
  hint: Type.Union([Text, Type.Null()]),
  /** Number of live members, including this one. */
  members: Type.Union([Type.Integer(), Type.Null()]),
  /** Null unless the context has placeholders. */
  context: Type.Union([Type.Object({ context: Text, waitingFor: Type.Array(Text) }), Type.Null()]),
})
export type ClusterStatus = Static<typeof ClusterStatus>

/** Combines the membership view and the context's wait state. */
export function clusterStatusOf(view: MeshView, standing: Standing | undefined): ClusterStatus {
  return {
    phase: view.phase,
    cluster: 'cluster' in view ? view.cluster : null,
    text: formatMembership(view).slice(0, 2_000),
    hint: 'hint' in view ? (view.hint ?? null) : null,
    members: view.phase === 'member' ? view.members : null,
    context: standing === undefined ? null : { context: standing.context, waitingFor: [...standing.waitingFor] },
  }
}
