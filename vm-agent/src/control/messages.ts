import { MoveRequest } from '@muster/protocol/wire/clusters/assignments.ts'
import type { Fields } from '@muster/runtime/control/protocol.ts'
import { type Static, Type } from 'typebox'
import { Value } from 'typebox/value'
import { PendingMove } from '../assignment/assignment-state.ts'
import { ClusterStatus } from '../cluster/cluster-status.ts'
import { LoanView } from '../host/loan-view.ts'
import { NetworkStatus } from '../network/network-status.ts'
import { UpdateStatus } from '../update/update-status.ts'
import { ApplyControlRequest, ApplyMessage, PlanControlRequest, PlanMessage } from './apply-messages.ts'

/** When to send further messages: never, on changes, or also every few seconds to keep ages current. */
const Follow = Type.Union([Type.Literal('no'), Type.Literal('changes'), Type.Literal('ages')])
const ControlRequest = Type.Union([
  Type.Object({ command: Type.Literal('status') }),
  /** See `NewPin`. */
  Type.Object({
    command: Type.Literal('pair'),
    purpose: Type.Union([Type.Literal('owner'), Type.Literal('client')]),
    isConfirmed: Type.Boolean(),
  }),
  /** With `isToCheck`, checks the channel now. Otherwise only streams the update in progress. */
  Type.Object({ command: Type.Literal('update'), isToCheck: Type.Boolean() }),
  /** Null withdraws the request. */
  Type.Object({ command: Type.Literal('move'), move: Type.Union([MoveRequest, Type.Null()]) }),
  /** `connect` lists machines to link to first, by name or address. */
  Type.Object({
    command: Type.Literal('network'),
    connect: Type.Array(Type.String({ maxLength: 255 }), { maxItems: 10_000 }),
  }),
  PlanControlRequest,
  ApplyControlRequest,
  Type.Object({
    command: Type.Literal('services'),
    /** @default all */
    service: Type.Optional(Type.String({ maxLength: 1_000 })),
    follow: Follow,
  }),
  Type.Object({ command: Type.Literal('members'), follow: Follow }),
  Type.Object({ command: Type.Literal('trace'), follow: Follow }),
])

/** Mesh enums are plain strings here, because a newer agent may have values that an older command does not know. */
const ShortText = Type.String({ maxLength: 64 })
const Text = Type.String({ maxLength: 1_000 })
const Seconds = Type.Number({ minimum: 0 })
/** The membership phase, and any problem with it. */
const Standing = Type.Object({ phase: ShortText, problem: Type.Optional(Text) })

const ServiceEndpoint = Type.Object({
  owner: Text,
  cloud: ShortText,
  address: Text,
  ports: Type.Array(Type.Object({ name: ShortText, port: Type.Integer() })),
  health: ShortText,
  status: ShortText,
  isDemoted: Type.Boolean(),
  ageSeconds: Seconds,
})
const ServicesMessage = Type.Object({
  type: Type.Literal('services'),
  cluster: Text,
  standing: Standing,
  /** Best instance first. */
  services: Type.Array(Type.Object({ service: Text, endpoints: Type.Array(ServiceEndpoint) })),
})

const Connection = Type.Object({
  address: Text,
  direction: ShortText,
  isRelayed: Type.Boolean(),
  rttMs: Type.Optional(Type.Number()),
  openedAt: Text,
})
const Member = Type.Object({
  name: Text,
  peer: Text,
  isSelf: Type.Boolean(),
  role: ShortText,
  service: ShortText,
  cloud: ShortText,
  slot: Type.Integer(),
  generation: Type.Integer(),
  status: ShortText,
  /** Omitted if false. */
  isDraining: Type.Optional(Type.Boolean()),
  lastSeenSecondsAgo: Type.Optional(Seconds),
  connection: Type.Optional(Connection),
  address: Type.Optional(Text),
  program: Type.Optional(Text),
  /** RFC 3339. Omitted for members that the definition lists, whose certificates do not expire. */
  certificateExpiresAt: Type.Optional(Text),
})
const MembersMessage = Type.Object({
  type: Type.Literal('members'),
  cluster: Text,
  standing: Standing,
  members: Type.Array(Member),
})

const TraceLine = Type.Object({
  /** RFC 3339. */
  at: Text,
  event: ShortText,
  peer: Type.Optional(Text),
  kind: Type.Optional(ShortText),
  text: Text,
})
/** Entries are oldest first. Later messages contain only new entries. */
const TraceMessage = Type.Object({
  type: Type.Literal('trace'),
  cluster: Text,
  entries: Type.Array(TraceLine),
})

/** State that only the running agent knows; `muster-agent status` reads the rest from disk. */
const StatusMessage = Type.Object({
  type: Type.Literal('status'),
  pid: Type.Integer(),
  /** Null while the machine is in no cluster. */
  cluster: Type.Union([ClusterStatus, Type.Null()]),
  /** Null for an agent that does not update itself. */
  update: Type.Union([UpdateStatus, Type.Null()]),
  /** Absent without an overlay network. It lists only the hub among its peers. */
  network: Type.Optional(NetworkStatus),
  /** Absent unless the machine is lent to a cluster. */
  loan: Type.Optional(LoanView),
})

const NetworkMessage = Type.Object({
  type: Type.Literal('network'),
  /** Null without an overlay network. */
  network: Type.Union([NetworkStatus, Type.Null()]),
  /** The requested machines to which there is no direct link yet. */
  unconnected: Type.Array(Text),
})

/** The PIN is about to be shown. */
const PairMessage = Type.Object({
  type: Type.Literal('pair'),
  /** Login of the current or previous owner. */
  owner: Type.Union([Text, Type.Null()]),
})

/** Sent for each step of an update. The stream breaks off when the agent restarts as another version. */
const UpdateMessage = Type.Object({
  type: Type.Literal('update'),
  pid: Type.Integer(),
  isOver: Type.Boolean(),
  update: UpdateStatus,
})

/** The state of this worker's move request. */
const MoveMessage = Type.Object({
  type: Type.Literal('move'),
  move: Type.Union([PendingMove, Type.Null()]),
  /** Whether a move was already requested before this call. */
  wasRequested: Type.Boolean(),
  /** The cluster's name, or its ID until the name is known. */
  cluster: Text,
  isDraining: Type.Boolean(),
})

const RESPONSES = {
  status: StatusMessage,
  pair: PairMessage,
  update: UpdateMessage,
  move: MoveMessage,
  network: NetworkMessage,
  plan: PlanMessage,
  apply: ApplyMessage,
  services: ServicesMessage,
  members: MembersMessage,
  trace: TraceMessage,
} as const

export type Follow = Static<typeof Follow>
/** A request on the control socket. */
export type ControlRequest = Static<typeof ControlRequest>
/** The response messages for a request type. The commands print the same objects as JSON. */
export type ResponseTo<A extends ControlRequest['command']> = Static<(typeof RESPONSES)[A]>
export type StatusMessage = Static<typeof StatusMessage>
export type PairMessage = Static<typeof PairMessage>
export type UpdateMessage = Static<typeof UpdateMessage>
export type NetworkMessage = Static<typeof NetworkMessage>
export type MoveMessage = Static<typeof MoveMessage>
export type ServicesMessage = Static<typeof ServicesMessage>
export type ServiceEndpoint = Static<typeof ServiceEndpoint>
export type MembersMessage = Static<typeof MembersMessage>
export type MemberLine = Static<typeof Member>
export type TraceMessage = Static<typeof TraceMessage>
export type TraceLine = Static<typeof TraceLine>

/** Returns undefined if the request is unknown or malformed. */
export function decodeRequest(fields: Fields): ControlRequest | undefined {
  return Value.Check(ControlRequest, fields) ? fields : undefined
}

/** Returns undefined if the message is not a valid response to this request type. */
export function decodeResponse<A extends ControlRequest['command']>(
  command: A,
  fields: Fields,
): ResponseTo<A> | undefined {
  return Value.Check(RESPONSES[command], fields) ? (fields as ResponseTo<A>) : undefined
}

/** Whether this is the last message of the response. */
export function isLastResponse(request: ControlRequest, response: ResponseTo<ControlRequest['command']>): boolean {
  if (response.type === 'update') return response.isOver
  if (response.type === 'apply') return response.event === 'done' || response.event === 'previewed'
  return !('follow' in request) || request.follow === 'no'
}
