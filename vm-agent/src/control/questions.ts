import { MoveWish } from '@muster/protocol/wire/assignments.ts'
import type { Fields } from '@muster/runtime/control/protocol.ts'
import { type Static, Type } from 'typebox'
import { Value } from 'typebox/value'
import { MoveRequest } from '../assignment/assignment-state.ts'
import { ClusterStatus } from '../cluster/cluster-status.ts'
import { UpdateStatus } from '../update/update-status.ts'
import { ApplyMessage, ApplyQuestion, PlanMessage, PlanQuestion } from './apply-messages.ts'

/** When messages follow the first one: never, after a change, or also every few seconds, so that ages are right. */
const Follow = Type.Union([Type.Literal('no'), Type.Literal('changes'), Type.Literal('ages')])
const Question = Type.Union([
  Type.Object({ ask: Type.Literal('status') }),
  /** See `NewPin`. */
  Type.Object({
    ask: Type.Literal('pair'),
    purpose: Type.Union([Type.Literal('owner'), Type.Literal('client')]),
    isConfirmed: Type.Boolean(),
  }),
  /** `isToCheck`: checks the channel now; else the answer follows what is under way. */
  Type.Object({ ask: Type.Literal('update'), isToCheck: Type.Boolean() }),
  /** Null withdraws the wish. */
  Type.Object({ ask: Type.Literal('move'), wish: Type.Union([MoveWish, Type.Null()]) }),
  PlanQuestion,
  ApplyQuestion,
  Type.Object({
    ask: Type.Literal('services'),
    /** @default all */
    service: Type.Optional(Type.String({ maxLength: 1_000 })),
    follow: Follow,
  }),
  Type.Object({ ask: Type.Literal('members'), follow: Follow }),
  Type.Object({ ask: Type.Literal('trace'), follow: Follow }),
])

/** Words of the mesh are texts here: a newer agent may have more of them than an older command knows. */
const Word = Type.String({ maxLength: 64 })
const Text = Type.String({ maxLength: 1_000 })
const Seconds = Type.Number({ minimum: 0 })
/** Phase of the membership, and what is wrong with it, if anything is. */
const Standing = Type.Object({ phase: Word, trouble: Type.Optional(Text) })

const ServiceAnswer = Type.Object({
  owner: Text,
  cloud: Word,
  address: Text,
  ports: Type.Array(Type.Object({ name: Word, port: Type.Integer() })),
  health: Word,
  status: Word,
  isDemoted: Type.Boolean(),
  ageSeconds: Seconds,
})
const ServicesMessage = Type.Object({
  type: Type.Literal('services'),
  cluster: Text,
  standing: Standing,
  /** Best answer first. */
  services: Type.Array(Type.Object({ service: Text, answers: Type.Array(ServiceAnswer) })),
})

const Connection = Type.Object({
  address: Text,
  direction: Word,
  isRelayed: Type.Boolean(),
  rttMs: Type.Optional(Type.Number()),
  openedAt: Text,
})
const Member = Type.Object({
  peer: Text,
  isSelf: Type.Boolean(),
  role: Word,
  service: Word,
  cloud: Word,
  slot: Type.Integer(),
  generation: Type.Integer(),
  status: Word,
  /** Left out when it is not. */
  isDraining: Type.Optional(Type.Boolean()),
  heardSecondsAgo: Type.Optional(Seconds),
  connection: Type.Optional(Connection),
  address: Type.Optional(Text),
  program: Type.Optional(Text),
  /** RFC 3339; left out for members that the definition names, as their certificates do not expire. */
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
  event: Word,
  peer: Type.Optional(Text),
  kind: Type.Optional(Word),
  text: Text,
})
/** Oldest entry first; each later message has the new entries. */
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
})

/** The PIN is about to be shown. */
const PairMessage = Type.Object({
  type: Type.Literal('pair'),
  /** Login name of the owner, or of the owner until now. */
  owner: Type.Union([Text, Type.Null()]),
})

/** One for each step. An agent that restarts as another version ends in the middle of its answer. */
const UpdateMessage = Type.Object({
  type: Type.Literal('update'),
  pid: Type.Integer(),
  isOver: Type.Boolean(),
  update: UpdateStatus,
})

/** What this worker asks of its cluster from now on. */
const MoveMessage = Type.Object({
  type: Type.Literal('move'),
  move: Type.Union([MoveRequest, Type.Null()]),
  /** Whether it did so before this question. Older agents leave out this and the next. */
  wasAsking: Type.Optional(Type.Boolean()),
  /** Name of its cluster; the id while that is not known. */
  cluster: Type.Optional(Text),
  isDraining: Type.Boolean(),
})

const ANSWERS = {
  status: StatusMessage,
  pair: PairMessage,
  update: UpdateMessage,
  move: MoveMessage,
  plan: PlanMessage,
  apply: ApplyMessage,
  services: ServicesMessage,
  members: MembersMessage,
  trace: TraceMessage,
} as const

export type Follow = Static<typeof Follow>
/** A question that the agent answers. */
export type Question = Static<typeof Question>
/** Messages that answer a question: the same that the commands print as JSON. */
export type AnswerTo<A extends Question['ask']> = Static<(typeof ANSWERS)[A]>
export type StatusMessage = Static<typeof StatusMessage>
export type PairMessage = Static<typeof PairMessage>
export type UpdateMessage = Static<typeof UpdateMessage>
export type MoveMessage = Static<typeof MoveMessage>
export type ServicesMessage = Static<typeof ServicesMessage>
export type ServiceAnswer = Static<typeof ServiceAnswer>
export type MembersMessage = Static<typeof MembersMessage>
export type MemberLine = Static<typeof Member>
export type TraceMessage = Static<typeof TraceMessage>
export type TraceLine = Static<typeof TraceLine>

/** Undefined when the agent does not know the question, or not in this form. */
export function decodeQuestion(fields: Fields): Question | undefined {
  return Value.Check(Question, fields) ? fields : undefined
}

/** Undefined when the message does not answer the question. */
export function decodeAnswer<A extends Question['ask']>(ask: A, fields: Fields): AnswerTo<A> | undefined {
  return Value.Check(ANSWERS[ask], fields) ? (fields as AnswerTo<A>) : undefined
}

/** Whether the answer ends with this message. */
export function isLastAnswer(question: Question, answer: AnswerTo<Question['ask']>): boolean {
  if (answer.type === 'update') return answer.isOver
  if (answer.type === 'apply') return answer.event === 'done' || answer.event === 'previewed'
  return !('follow' in question) || question.follow === 'no'
}
