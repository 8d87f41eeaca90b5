import type { Mesh, MeshTunnels, TunnelMember } from '@muster/mesh/mesh.ts'
import { CERTIFICATE_TTL_MS, MAX_CLOCK_SKEW_MS, type Membership } from '@muster/mesh/trust/membership.ts'
import { isSameJson } from '@muster/protocol/encoding/json.ts'
import { overlayAddress } from '@muster/protocol/network/addresses.ts'
import { type PublicEndpoint, publicEndpointOf } from '@muster/protocol/network/public-endpoint.ts'
import type { OverlayNetwork } from '@muster/protocol/wire/clusters/network.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Occupant } from './datagrams.ts'
import { mergePeers, type Peer } from './peers.ts'
import { type SavedNetwork, writeSavedNetwork } from './saved-network.ts'

/** Maximum number of replaced members that are remembered. */
const MAX_REPLACED = 2_000

/** Dependencies of `createPeerRegistry`. */
export interface RegistryDeps {
  readonly clock: Clock
  readonly log: Log
  readonly stateDirectory: string
  readonly mesh: Pick<Mesh, 'definition' | 'membership' | 'self'>
  readonly tunnels: Pick<MeshTunnels, 'members' | 'isExpelled' | 'setPublicAddress'>
  /** This machine's public endpoint, if its cloud agent or its settings provide one. */
  publicEndpoint(): PublicEndpoint | undefined
}

/** This machine and its peers. */
export interface PeerSnapshot {
  readonly network: OverlayNetwork
  readonly self: Peer
  /** By overlay address. */
  readonly peers: ReadonlyMap<string, Peer>
}

/** The peers of this machine, in memory and on disk. */
export interface PeerRegistry {
  /** Merges the mesh's records and new introductions. @returns undefined if this machine has no overlay address */
  refresh(introduced?: readonly TunnelMember[]): PeerSnapshot | undefined
  /** Forgets a peer until it is introduced again, or the mesh has a record of it. */
  forget(address: string): void
  /** Cuts off a machine that has been reported as replaced or deleted. */
  replace(occupant: Occupant): void
  isReplaced(occupant: Occupant): boolean
  /** Writes the peers to disk if they have changed. A failure is only logged. */
  save(): Promise<void>
}

/** Creates the registry from what an earlier run has saved, unless that belongs to another identity. */
export function createPeerRegistry(deps: RegistryDeps, file: SavedNetwork | undefined): PeerRegistry {
  const { clock, mesh, tunnels } = deps
  const saved = file?.self.peer === mesh.self ? file : undefined
  let known: readonly Omit<Peer, 'address'>[] = saved?.peers ?? []
  let replaced: readonly { readonly member: Membership; readonly until: number }[] = saved?.replaced ?? []
  let snapshot: PeerSnapshot | undefined
  let written = ''

  const cutOff = (members: readonly Membership[]) => {
    const until = clock.now() + CERTIFICATE_TTL_MS + MAX_CLOCK_SKEW_MS
    replaced = [...replaced.filter((one) => one.until > clock.now()), ...members.map((member) => ({ member, until }))]
    replaced = replaced.slice(-MAX_REPLACED)
  }

  return {
    refresh(introduced = []) {
      // A worker whose certificate expired long ago has no membership in the mesh.
      const network = mesh.definition() === undefined ? saved?.network : mesh.definition()?.network
      const member = mesh.membership() ?? saved?.self
      const address = network && member && overlayAddress(network, member.slot)
      if (network === undefined || member === undefined || address === undefined) return undefined
      const services = mesh.definition()?.services
      // Without a definition, there are only saved peers, which have been checked.
      const mayBePublic = ({ slot }: Membership) =>
        services?.some(({ name, isPublic }) => name === slot.service && isPublic === true) ?? true
      const endpoint = mayBePublic(member) ? (deps.publicEndpoint() ?? publicEndpointOf(saved)) : undefined
      if (endpoint !== undefined && !isSameJson(endpoint, publicEndpointOf(snapshot?.self)))
        tunnels.setPublicAddress(endpoint.publicAddress, endpoint.publicPort)
      const self = { member, address, statedAt: 0, ...endpoint }
      const refused = new Set(replaced.map((one) => one.member.peer))
      const isCutOff = (one: Membership) => refused.has(one.peer) || tunnels.isExpelled(one)
      const merged = mergePeers({ network, self, known, seen: tunnels.members(), introduced, isCutOff, mayBePublic })
      cutOff(merged.replaced)
      known = [...merged.peers.values()]
      snapshot = { network, self, peers: merged.peers }
      return snapshot
    },
    forget(address) {
      const peer = snapshot?.peers.get(address)?.member.peer
      known = known.filter(({ member }) => member.peer !== peer)
    },
    replace({ address, generation }) {
      const member = snapshot?.peers.get(address)?.member
      if (member?.slot.generation === generation) cutOff([member])
    },
    isReplaced({ address, generation }) {
      const { network, peers } = snapshot ?? {}
      const current = peers?.get(address)?.member.slot.generation
      if (current !== undefined || network === undefined) return (current ?? 0) > generation
      return replaced.some(
        ({ member: { slot } }) => slot.generation >= generation && overlayAddress(network, slot) === address,
      )
    },
    async save() {
      if (snapshot === undefined) return
      const { network, self } = snapshot
      const content = { network, self: self.member, ...publicEndpointOf(self) }
      const all = { ...content, peers: known.map(toSaved), replaced: [...replaced] }
      // Records are refreshed all the time without any change.
      const text = JSON.stringify({ ...all, peers: known.map((peer) => ({ ...peer, statedAt: 0 })) })
      if (text === written) return
      written = text
      await writeSavedNetwork(deps.stateDirectory, all).catch((error: unknown) => {
        deps.log.warn({ error }, 'cannot save the peers of the overlay network')
      })
    },
  }
}

function toSaved({ multiaddrs, ...peer }: Omit<Peer, 'address'>): SavedNetwork['peers'][number] {
  return multiaddrs === undefined ? peer : { ...peer, multiaddrs: [...multiaddrs] }
}
