import { type Static, Type } from 'typebox'
import { ClusterId, ClusterSlot, PeerId, ServiceKind } from './clusters.ts'
import { Timestamp } from './common.ts'

/** Hints of an observer, none of them a proof: what `muster-agent members` shows. */
export const MemberStatus = Type.Union([
  Type.Literal('alive'),
  Type.Literal('suspect'),
  Type.Literal('gone'),
  Type.Literal('left'),
])
export type MemberStatus = Static<typeof MemberStatus>

export const MemberRole = Type.Union([
  Type.Literal('cloud-agent'),
  Type.Literal('fixed'),
  Type.Literal('demand-owner'),
  Type.Literal('worker'),
  Type.Literal('coordinator'),
])
export type MemberRole = Static<typeof MemberRole>

const Milliseconds = Type.Number({ minimum: 0, description: 'Milliseconds' })

/** A connection of the coordinator. */
export const MeshConnection = Type.Object({
  /** Multiaddr of the other end. */
  address: Type.String(),
  direction: Type.Union([Type.Literal('inbound'), Type.Literal('outbound')]),
  isRelayed: Type.Boolean(),
  /** Round trip, smoothed; absent before the first ping. */
  rttMs: Type.Optional(Milliseconds),
  openedAt: Timestamp,
})
export type MeshConnection = Static<typeof MeshConnection>

/** One member as the coordinator sees it. */
export const MeshMember = Type.Object({
  peer: PeerId,
  /** The coordinator itself. Its cloud is empty. */
  isSelf: Type.Boolean(),
  role: MemberRole,
  service: Type.String(),
  cloud: Type.String(),
  slot: ClusterSlot.properties.slot,
  generation: ClusterSlot.properties.generation,
  status: MemberStatus,
  /** Since its last statement; absent when it has made none that is still known. */
  heardAgoMs: Type.Optional(Milliseconds),
  /** Absent when the coordinator hears of it through others only. */
  connection: Type.Optional(MeshConnection),
  /** IP address for programs of users, if it has stated one. */
  address: Type.Optional(Type.String()),
  /** Name and version of its program, if it has stated them. */
  program: Type.Optional(Type.String()),
  certificateExpiresAt: Type.Optional(Timestamp),
})
export type MeshMember = Static<typeof MeshMember>

/** One place where a service can be had. */
export const MeshAnswer = Type.Object({
  owner: PeerId,
  cloud: Type.String(),
  address: Type.String(),
  ports: Type.Array(Type.Object({ name: Type.String(), port: Type.Integer() })),
  /** The owner's own last probe. */
  health: Type.Union([Type.Literal('passing'), Type.Literal('failing'), Type.Literal('unknown')]),
  status: MemberStatus,
  /** Milliseconds since its owner last said so. */
  ageMs: Milliseconds,
})
export type MeshAnswer = Static<typeof MeshAnswer>

/** A connection of the picture. A pair may be named twice, once by each end. */
export const MeshLink = Type.Object({
  from: PeerId,
  to: PeerId,
  /** Which member says so. */
  reportedBy: PeerId,
  isRelayed: Type.Boolean(),
  rttMs: Type.Optional(Milliseconds),
})
export type MeshLink = Static<typeof MeshLink>

/** Numbers since the start of the coordinator unless they say "now". */
export const MeshNumbers = Type.Object({
  members: Type.Object({
    alive: Type.Integer(),
    suspect: Type.Integer(),
    gone: Type.Integer(),
    left: Type.Integer(),
  }),
  connectionsNow: Type.Integer(),
  recordsNow: Type.Integer(),
  recordsReceived: Type.Integer(),
  /** By cause; causes that did not happen are left out. */
  recordsRefused: Type.Record(Type.String(), Type.Integer()),
  syncs: Type.Integer(),
  syncFailures: Type.Integer(),
  dials: Type.Integer(),
  dialFailures: Type.Integer(),
  suspicions: Type.Integer(),
  refutations: Type.Integer(),
  /** Of all clusters together: they share the sockets. */
  receivedBytes: Type.Integer(),
  sentBytes: Type.Integer(),
})
export type MeshNumbers = Static<typeof MeshNumbers>

/** `GET /clusters/{id}/mesh`: the mesh as the coordinator sees it, which may differ from what a member sees. */
export const ClusterMesh = Type.Object({
  clusterId: ClusterId,
  /** When this was looked at: every age counts from here. */
  updatedAt: Timestamp,
  coordinator: PeerId,
  /** State of the coordinator's own member. */
  phase: Type.Union([
    Type.Literal('joining'),
    Type.Literal('member'),
    Type.Literal('lapsed'),
    Type.Literal('refused'),
    Type.Literal('left'),
  ]),
  definitionVersion: Type.Integer({ minimum: 1 }),
  members: Type.Array(MeshMember),
  services: Type.Array(
    Type.Object({
      name: Type.String(),
      kind: Type.Optional(ServiceKind),
      /** Best first as seen from the coordinator; empty when no member offers it. */
      answers: Type.Array(MeshAnswer),
    }),
  ),
  /** Connections that are known here: those of the coordinator. Members connect to each other too, unseen. */
  links: Type.Array(MeshLink),
  /** Places whose token was given out and neither used nor expired. */
  awaited: Type.Array(Type.Object({ ...ClusterSlot.properties, expiresAt: Timestamp })),
  numbers: MeshNumbers,
})
export type ClusterMesh = Static<typeof ClusterMesh>
