import { type Static, Type } from 'typebox'
import { ClusterLabel } from './clusters.ts'

/*
 * Between the head of a cluster, which knows its queue, and the cloud agents, over `/muster/scale/1`: the head asks how things
 * are, decides, and says how many machines each of its services shall have in the agent's cloud. Numbers are whole, not
 * differences, and each word of the head answers the last word of the agent: what arrives twice, or late, changes nothing.
 */

const Count = Type.Integer({ minimum: 0, maximum: 100_000 })

/** Most machines that an agent names as able to move: a tenth of a service moves at a time. */
export const MAX_MOVABLE = 500
const MachineNumbers = Type.Array(Count, { maxItems: MAX_MOVABLE })

/** Most sentences about one service. */
export const MAX_REASONS = 70

/** How a number came about, for people: what the queue needs, then what is in the way of more. */
export const Reasons = Type.Array(Type.String({ maxLength: 300 }), { maxItems: MAX_REASONS })

/**
 * Whether a cloud is used that has to run services of its own before it can have workers: `closed` it has no machines ·
 * `opening` its fixed services start · `open` they work. The head decides; the agent keeps it, also for the next head.
 */
export const CloudPhase = Type.Object({
  state: Type.Union([Type.Literal('closed'), Type.Literal('opening'), Type.Literal('open')]),
  /** By the clock of the head, epoch milliseconds. */
  since: Type.Integer({ minimum: 0 }),
  /** How often in a row it was opened in vain. */
  failures: Type.Integer({ minimum: 0, maximum: 1000 }),
  /** What has led to it, for people. */
  why: Type.String({ maxLength: 300 }),
})
export type CloudPhase = Static<typeof CloudPhase>

/** How many machines of a service one cloud shall have. */
export const ScaleTarget = Type.Object({
  service: ClusterLabel,
  count: Count,
  /** Numbers of the machines that go first when there are too many: those without work, and those that move. */
  idle: Type.Array(Count, { maxItems: 2000 }),
  /** Those of them that go because others have taken over, and why. They may have work, and are not taken back. */
  moves: Type.Optional(Type.Object({ slots: MachineNumbers, why: Type.String({ maxLength: 300 }) })),
  /** Those that have asked to be moved and go next: their replacements are on the way, or find no room. Only to tell them. */
  requests: Type.Optional(Type.Object({ replacing: MachineNumbers, noRoom: MachineNumbers })),
  why: Reasons,
})
export type ScaleTarget = Static<typeof ScaleTarget>

/** How busy a service is, by the last look at the queue. */
export const ServiceLoad = Type.Object({
  service: ClusterLabel,
  /** Slots that jobs wait for, in the whole cluster. */
  waiting: Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER }),
  /** Machines in the agent's cloud that have no job. */
  unused: Count,
})
export type ServiceLoad = Static<typeof ServiceLoad>

/** Most machines that an agent is asked about at a time. */
export const MAX_UNHEARD = 1000
/** Of machines inside the cluster, as its queue knows them. */
const Addresses = Type.Array(Type.String({ maxLength: 100 }), { maxItems: MAX_UNHEARD })

const AnswerNumber = Type.Integer({ minimum: 0 })

/** The most machines of a service that one cloud may have now, as the head knows: never too low, but maybe too high. */
export const Allowance = Type.Object({ service: ClusterLabel, cloud: ClusterLabel, count: Count })
export type Allowance = Static<typeof Allowance>
const Allowances = Type.Array(Allowance, { maxItems: 4096 })

/** What the head says, or asks. */
export const ScaleRequest = Type.Object({
  /** Of the answer that the targets were decided on: the agent follows them only if it has given no other one since. */
  number: Type.Optional(AnswerNumber),
  /** Left out to ask only. */
  targets: Type.Optional(Type.Array(ScaleTarget, { maxItems: 64 })),
  /** With the targets: of all clouds. Each agent keeps them for the next head, which may not reach every cloud. */
  allowances: Type.Optional(Allowances),
  /** Of the agent's cloud, with the targets. Left out where it is always used. */
  phase: Type.Optional(CloudPhase),
  /** With the targets; left out while the queue does not answer. */
  loads: Type.Optional(Type.Array(ServiceLoad, { maxItems: 64 })),
  /** Machines of the queue that the head does not hear, maybe never has: it asks which of them are gone. */
  unheard: Type.Optional(Addresses),
  /** Why the queue cannot be read. */
  trouble: Type.Optional(Type.String({ maxLength: 1000 })),
})
export type ScaleRequest = Static<typeof ScaleRequest>

/** How one service is in the agent's cloud. */
export const ScaleState = Type.Object({
  service: ClusterLabel,
  /** Those that take work. */
  live: Count,
  /** On their way: each until it has joined or is surely gone. Those that wait for the cloud to take them are not counted. */
  coming: Count,
  draining: Count,
  /** Taken out of work by their owner, and kept. */
  drained: Count,
  /** As many as there may be until the head says otherwise: those that there are, or more if it has allowed more. */
  allowed: Count,
  /** Of one machine, an hour. */
  price: Type.Optional(Type.Number({ minimum: 0 })),
  /** Of the price; with `moveForPrice` only, as is `aged`. */
  currency: Type.Optional(Type.String({ maxLength: 3 })),
  /** Numbers of the live ones that are old enough to move for price. */
  aged: Type.Optional(MachineNumbers),
  /** Numbers of the live ones that have asked to be moved. */
  wishing: Type.Optional(MachineNumbers),
  /** Those of the draining ones that move. */
  moving: Type.Optional(Count),
  /** The cloud is taking spot machines of the service back. */
  isEvicting: Type.Optional(Type.Boolean()),
  /** Evicted machines that the agent does not replace: the head chooses the cloud. Told until its next word. */
  unreplaced: Type.Optional(Count),
  /** Of the flavor that was chosen here. */
  memoryMiB: Type.Optional(Type.Integer({ minimum: 0 })),
  /** As many as quota and limits have room for, with those that exist; left out when none is known. */
  most: Type.Optional(Count),
  /** While the cloud refuses more for want of room: those that it has made. */
  fullWith: Type.Optional(Count),
  /** Why none can be started now. */
  refusal: Type.Optional(Type.String({ maxLength: 1000 })),
})
export type ScaleState = Static<typeof ScaleState>

/** What the agent answers. */
export const ScaleAnswer = Type.Object({
  /** Of this answer, for the targets that follow from it. */
  number: AnswerNumber,
  /** As a head has said last; left out before the first word. */
  allowances: Type.Optional(Allowances),
  /** The fixed services of its cloud work, so it can have workers. */
  isReady: Type.Boolean(),
  /** Left out when the cloud is always used: the head is there, or nothing has to run there for the workers. */
  phase: Type.Optional(CloudPhase),
  /** Its owner wants the workers to leave this cloud. */
  isLeaving: Type.Optional(Type.Boolean()),
  /** Its owner has moved the workers here. */
  isDestination: Type.Optional(Type.Boolean()),
  /** A machine that has not joined after so many milliseconds never will. */
  bootLimitMs: Type.Optional(Type.Integer({ minimum: 0 })),
  /** Machines that the account still allows. */
  room: Type.Optional(Count),
  /** Of this cluster here, its fixed services too: they count against the cloud's `max`. */
  machines: Count,
  /** Those of the `unheard` machines that were here, and surely do not exist any more. */
  gone: Type.Optional(Addresses),
  services: Type.Array(ScaleState, { maxItems: 64 }),
})
export type ScaleAnswer = Static<typeof ScaleAnswer>
