import { isKind } from '@muster/mesh/internal/records/record-codec.ts'
import { slotKey } from '@muster/mesh/internal/trust/roster.ts'
import type { MemberView, PeerId } from '@muster/mesh/mesh.ts'
import type { World } from '../mesh/world.ts'

/** What `Mesh.members` would return on each member of a simulated mesh. */
export interface MeshViews {
  /**
   * @param view - the live member, with the names that its cloud uses for it
   * @param agent - the agent that admitted it
   */
  admit(id: PeerId, view: MemberView, agent: PeerId): void
  /** Returns the same array until its content changes, and an empty one for a member that has not started. */
  of(observer: PeerId | undefined): readonly MemberView[]
  /** Invalidates all views after time has passed. */
  outdate(): void
}

interface Observer {
  /** The peers whose certificates the observer has, by slot. A later generation fences out the earlier one. */
  readonly roster: Map<string, PeerId>
  view: readonly MemberView[]
  isCurrent: boolean
}

const NOBODY: readonly MemberView[] = []

/** Creates the views of one mesh. */
export function createMeshViews(mesh: World): MeshViews {
  const admitted = new Map<PeerId, MemberView>()
  const observers = new Map<PeerId, Observer>()
  const observerOf = (id: PeerId) => {
    const observer = observers.get(id) ?? { roster: new Map(), view: NOBODY, isCurrent: false }
    observers.set(id, observer)
    return observer
  }
  const slotOf = (id: PeerId) => mesh.node(id).membership.slot
  const learn = ({ roster }: Observer, id: PeerId) => {
    const key = slotKey(slotOf(id))
    const holder = roster.get(key)
    if (holder === undefined || slotOf(holder).generation < slotOf(id).generation) roster.set(key, id)
  }
  const refresh = (id: PeerId, observer: Observer) => {
    const peers = [...mesh.node(id).member.statuses().keys(), ...mesh.network.connectionsOf(id)]
    for (const peer of peers) learn(observer, peer)
    const view = Array.from(observer.roster.values(), (peer) => viewMember(mesh, id, peer, admitted.get(peer)))
    const isSame = view.length === observer.view.length && view.every((one, at) => isAlike(one, observer.view[at]))
    if (!isSame) observer.view = view
    observer.isCurrent = true
  }
  return {
    admit(id, view, agent) {
      admitted.set(id, view)
      learn(observerOf(agent), id)
    },
    of(id) {
      if (id === undefined || !mesh.nodes.has(id)) return NOBODY
      const observer = observerOf(id)
      if (!observer.isCurrent) refresh(id, observer)
      return observer.view
    },
    outdate() {
      for (const observer of observers.values()) observer.isCurrent = false
    },
  }
}

/** @param admitted - undefined for the coordinator and for agents */
function viewMember(mesh: World, observer: PeerId, id: PeerId, admitted: MemberView | undefined): MemberView {
  const { member } = mesh.node(observer)
  const { role, slot } = mesh.node(id).membership
  const record = member.store.get(id, 'presence', '')?.record
  const presence = record !== undefined && isKind(record, 'presence') ? record.payload : undefined
  return {
    ...{ peer: admitted?.peer ?? id, isSelf: false, role, slot },
    status: member.statusOf(id) ?? (mesh.network.connectionsOf(observer).has(id) ? 'alive' : 'gone'),
    isDraining: presence?.state === 'draining',
    address: presence === undefined ? undefined : admitted?.address,
    ...{ lastSeenAgoMs: undefined, connection: undefined, program: undefined, certificateExpiresAt: undefined },
  }
}

function isAlike(one: MemberView, other: MemberView | undefined): boolean {
  const { peer, status, isDraining, address } = one
  return peer === other?.peer && status === other.status && isDraining === other.isDraining && address === other.address
}
