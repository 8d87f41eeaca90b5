import { decodeCanonical, encodeCanonical } from '../encoding/cbor.ts'
import { bytes, field, listOf, struct, text, uint } from '../encoding/codec.ts'
import { MeshError } from '../mesh-error.ts'
import { MAX_RECORD_BYTES, type MeshRecord } from '../records/record.ts'
import { isKind, readRecord } from '../records/record-codec.ts'
import { mayPublish } from '../records/role-rules.ts'
import { resetOnAbort } from '../transport/reset-on-abort.ts'
import type { FrameProtocol, FrameStream, Streams } from '../transport/streams.ts'
import { checkMembership, MAX_CERTIFICATE_BYTES } from '../trust/certificate.ts'
import { verifySignature } from '../trust/identity.ts'
import type { Membership, PeerId, Slot } from '../trust/membership.ts'
import { peerIdCodec } from '../trust/peer-id.ts'
import { causeOf, refusal } from '../trust/refusals.ts'
import { slotKey } from '../trust/roster.ts'
import { rosterOf } from './documents.ts'
import { type NodeState, presenceOf } from './node-state.ts'
import type { OwnStatements } from './own-statements.ts'
import { ownMembership } from './phase.ts'
import { EXPELLED } from './remove-expelled.ts'

/** Maximum size of an introduction: a certificate, a record and their framing. */
const MAX_INTRODUCTION_BYTES = MAX_CERTIFICATE_BYTES + MAX_RECORD_BYTES + 32
const REQUEST_LIMITS = { maxFrameBytes: MAX_INTRODUCTION_BYTES, deadlineMs: 15_000, maxPerPeer: 4 }
/** Two machines exchange their introductions. */
const INTRODUCE_PROTOCOL: FrameProtocol = { name: '/muster/introduce/1', ...REQUEST_LIMITS }
/** A machine requests the introduction of the worker in a slot from its cloud agent, or from the head. */
const LOOKUP_PROTOCOL: FrameProtocol = { name: '/muster/lookup/1', ...REQUEST_LIMITS, maxPerPeer: 16 }
/** Maximum number of peers in one request of `DELETED_PROTOCOL`. */
const MAX_CHECKED = 1_000
/** A machine sends some of its peers to their issuer, which responds with those whose machines it has deleted. */
const DELETED_PROTOCOL: FrameProtocol = {
  name: '/muster/deleted/1',
  ...REQUEST_LIMITS,
  maxFrameBytes: 40 * MAX_CHECKED,
}
/** Carries WireGuard's datagrams where UDP does not get through. It outlasts certificates, so its handler checks the peer. */
const TUNNEL_PROTOCOL: FrameProtocol = {
  name: '/muster/tunnel/1',
  maxFrameBytes: 64 * 1024,
  deadlineMs: Number.POSITIVE_INFINITY,
  maxPerPeer: 2,
  isOpenToNonMembers: true,
}

const introduction = struct({
  certificate: field(0, text(MAX_CERTIFICATE_BYTES)),
  record: field(1, bytes(1, MAX_RECORD_BYTES)),
})
const lookup = struct({ service: field(0, text(63)), cloud: field(1, text(63)), slot: field(2, uint()) })
const peerList = listOf(peerIdCodec, MAX_CHECKED)

/** A machine's certified membership, and the addresses in its signed presence record. */
export interface TunnelMember {
  readonly member: Membership
  /** Undefined if this node has no current record of it. */
  readonly presence:
    | {
        /** Epoch milliseconds by the machine's clock. */
        readonly issuedAt: number
        readonly privateAddress: string | undefined
        readonly publicAddress: string | undefined
        readonly publicPort?: number | undefined
        readonly multiaddrs: readonly string[]
      }
    | undefined
}

/**
 * What the overlay network needs from the mesh. An *introduction* is a machine's certificate with its presence record.
 * It makes a worker known to a machine that does not follow the workers' topics.
 */
export interface MeshTunnels {
  /**
   * Publishes the IPv4 address at which other clouds reach this machine, for both WireGuard and the mesh.
   *
   * @param port - if the address is a gateway's; see `ForwardedEndpoint`
   */
  setPublicAddress(address: string, port?: number): void
  /** All other machines with a valid certificate. */
  members(): readonly TunnelMember[]
  /** Whether a membership has been revoked or has lost its admission. Expiry does not count. */
  isExpelled(member: Membership): boolean
  /** This machine's introduction; undefined until it has published a record. */
  introduction(): Uint8Array | undefined
  /** Verifies an introduction from any source. @throws {MeshError} */
  verify(introduction: Uint8Array): Promise<TunnelMember>
  /** Exchanges introductions with a machine. @throws {MeshError}, the signal's reason */
  introduce(peer: PeerId, multiaddrs: readonly string[], signal: AbortSignal): Promise<TunnelMember>
  /** Gets the worker in a slot from the cloud agent or the head. @throws as `introduce`, also if there is none */
  lookup(slot: Omit<Slot, 'generation'>, signal: AbortSignal): Promise<TunnelMember>
  /**
   * Finds the members whose machines have been deleted. Workers come and go too often to be revoked, so their issuers
   * are queried. An issuer that does not respond is left out.
   */
  findDeleted(members: readonly Membership[], signal: AbortSignal): Promise<readonly Membership[]>
  /**
   * Opens a stream for datagrams. It has no deadline, and needs no valid certificates.
   * @param multiaddrs - dialed if this node has no current record of the peer
   * @throws as `introduce`
   */
  open(peer: PeerId, multiaddrs: readonly string[], signal: AbortSignal): Promise<FrameStream>
  /** Serves `introduce` and `open`, replacing earlier handlers. A handler that rejects resets the stream. */
  serve(handlers: { introduced(member: TunnelMember): Promise<void>; opened(stream: FrameStream): Promise<void> }): void
}

/** Creates the overlay's view of a node, and serves the requests of machines. */
export function createTunnels(node: NodeState, streams: Streams, statements: OwnStatements): MeshTunnels {
  const { clock, identity, trust } = node.deps
  const recordOf = (peer: PeerId) => node.member?.store.get(peer, 'presence', '')

  const introductionOf = (peer: PeerId | undefined) => {
    const [certificate, record] = peer === undefined ? [] : [node.roster?.certificateOf(peer), recordOf(peer)?.bytes]
    if (certificate === undefined || record === undefined) return undefined
    return encodeCanonical(introduction.encode({ certificate, record }))
  }

  const verify = async (encoded: Uint8Array): Promise<TunnelMember> => {
    const { certificate, record: signed } = introduction.decode(decodeCanonical(encoded, MAX_INTRODUCTION_BYTES))
    const { record, isSigned } = readRecord(signed)
    const member = await rosterOf(node).admit(certificate, clock.now(), record.owner)
    if (!mayPublish(member, record) || record.kind !== 'presence')
      throw refusal('wrong-role', 'The introduction contains no presence record of its member')
    if (!isSigned(trust.cluster, verifySignature)) throw refusal('record-forged', 'The introduction is forged')
    return tunnelMemberOf(member, record)
  }

  const request = async (to: PeerId, protocol: FrameProtocol, body: Uint8Array, options: OpenOptions) => {
    const stream = await streams.open(to, protocol, options)
    return resetOnAbort(stream, options.signal, async () => {
      await stream.send(body)
      const response = await stream.receive()
      await stream.close()
      return required(response)
    })
  }

  const optionsFor = (peer: PeerId, multiaddrs: readonly string[], signal: AbortSignal): OpenOptions => ({
    addresses: presenceOf(node, peer)?.addresses ?? multiaddrs,
    signal,
  })

  const lookupAt = async (at: PeerId, slot: Omit<Slot, 'generation'>, signal: AbortSignal) => {
    const body = encodeCanonical(lookup.encode(slot))
    const found = await verify(await request(at, LOOKUP_PROTOCOL, body, optionsFor(at, [], signal)))
    if (slotKey(found.member.slot) === slotKey(slot)) return found
    throw refusal('certificate-other-peer', 'The introduction belongs to another slot')
  }

  const findDeletedAt = async (issuer: PeerId, members: readonly Membership[], signal: AbortSignal) => {
    const deleted: PeerId[] = []
    try {
      for (let start = 0; start < members.length; start += MAX_CHECKED) {
        const peers = members.slice(start, start + MAX_CHECKED).map(({ peer }) => peer)
        const response = await request(issuer, DELETED_PROTOCOL, encodeCanonical(peerList.encode(peers)), { signal })
        deleted.push(...peerList.decode(decodeCanonical(response, DELETED_PROTOCOL.maxFrameBytes)))
      }
    } catch (error) {
      if (!(error instanceof MeshError) && !signal.aborted) throw error
    }
    return members.filter(({ peer }) => deleted.includes(peer))
  }

  streams.serve(LOOKUP_PROTOCOL, async (stream) => {
    const key = slotKey(lookup.decode(decodeCanonical(required(await stream.receive()), MAX_INTRODUCTION_BYTES)))
    const found = node.roster?.members(clock.now()).find((member) => slotKey(member.slot) === key)
    await stream.send(required(introductionOf(found && !node.deleted.has(found.peer) ? found.peer : undefined)))
  })
  if (node.deps.admission.kind === 'named') {
    streams.serve(DELETED_PROTOCOL, async (stream) => {
      const peers = peerList.decode(decodeCanonical(required(await stream.receive()), DELETED_PROTOCOL.maxFrameBytes))
      await stream.send(encodeCanonical(peerList.encode(peers.filter((peer) => node.deleted.has(peer)))))
    })
  }

  return {
    setPublicAddress(address, port) {
      node.own.publicPort = port
      node.own.publicAddress = address
      statements.refresh()
    },
    members: () =>
      (node.roster?.members(clock.now()) ?? [])
        .filter(({ peer }) => peer !== identity.peer)
        .map((member) => tunnelMemberOf(member, recordOf(member.peer)?.record)),
    isExpelled: (member) => isExpelled(node, member),
    introduction: () => introductionOf(identity.peer),
    verify,
    async introduce(peer, multiaddrs, signal) {
      const own = required(introductionOf(identity.peer))
      return verify(await request(peer, INTRODUCE_PROTOCOL, own, optionsFor(peer, multiaddrs, signal)))
    },
    async lookup(slot, signal) {
      for (const source of lookupSources(node, slot.cloud)) {
        try {
          return await lookupAt(source, slot, signal)
        } catch (error) {
          if (!(error instanceof MeshError)) throw error
        }
      }
      throw new MeshError('unreachable', `No member knows the machine in slot ${slotKey(slot)}`)
    },
    async findDeleted(members, signal) {
      const byIssuer = Map.groupBy(members, ({ issuer }) => issuer)
      return (await Promise.all(Array.from(byIssuer, ([issuer, some]) => findDeletedAt(issuer, some, signal)))).flat()
    },
    open: (peer, multiaddrs, signal) => streams.open(peer, TUNNEL_PROTOCOL, optionsFor(peer, multiaddrs, signal)),
    serve({ introduced, opened }) {
      streams.serve(TUNNEL_PROTOCOL, opened)
      streams.serve(INTRODUCE_PROTOCOL, async (stream) => {
        const other = await verify(required(await stream.receive()))
        if (other.member.peer !== stream.peer)
          throw refusal('certificate-other-peer', 'The introduction belongs to another peer')
        await introduced(other)
        await stream.send(required(introductionOf(identity.peer)))
      })
    },
  }
}

interface OpenOptions {
  readonly addresses?: readonly string[]
  readonly signal: AbortSignal
}

/** The members that follow a cloud's workers. The cloud agent comes first while it is connected, which spares the head. */
function lookupSources(node: NodeState, cloud: string): readonly PeerId[] {
  const own = required(ownMembership(node))
  const heads = (node.roster?.members(node.deps.clock.now()) ?? [])
    .filter(({ role, peer }) => role === 'demand-owner' && peer !== own.peer)
    .map(({ peer }) => peer)
  const isFirst = cloud === own.slot.cloud && node.connections.has(own.issuer)
  return isFirst ? [own.issuer, ...heads] : [...heads, own.issuer]
}

function required<T>(value: T | undefined): T {
  if (value === undefined) throw refusal('try-later', 'The introduction is not available yet')
  return value
}

function tunnelMemberOf(member: Membership, record: MeshRecord | undefined): TunnelMember {
  if (record === undefined || !isKind(record, 'presence')) return { member, presence: undefined }
  const { address: privateAddress, publicAddress, publicPort, addresses: multiaddrs } = record.payload
  return { member, presence: { issuedAt: record.issuedAt, privateAddress, publicAddress, publicPort, multiaddrs } }
}

function isExpelled({ roster }: NodeState, member: Membership): boolean {
  if (roster === undefined) return false
  try {
    checkMembership(member, {
      definition: roster.definition(),
      revocations: roster.revocations(),
      now: member.issuedAt,
    })
    return false
  } catch (error) {
    if (error instanceof MeshError) return EXPELLED.has(causeOf(error))
    throw error
  }
}
