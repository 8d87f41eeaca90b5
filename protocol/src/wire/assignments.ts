import { type Static, Type } from 'typebox'
import { Timestamp } from './common.ts'
import { EntryNotice } from './entry-notices.ts'
import { ApplySummary } from './machines.ts'

/*
 * Between a machine of a cluster and the cloud agent that has made it, over `/muster/context/1`: the machine asks what it
 * shall be, tells how far it is, and asks again. The agent answers with `AssignmentNews` as soon as there is something new, else
 * with nothing (no bytes) after `waitMs`: a context may be large, and machines are many.
 */

/** Longest wait of a machine for its agent. */
export const MAX_ASSIGNMENT_WAIT_MS = 50_000

const Digest = Type.String({ pattern: '^[0-9a-f]{64}$', description: 'a SHA-256 in hexadecimal' })

/** The word of a cloud, as a machine has it, that it takes this machine back. */
export const Eviction = Type.Object({
  /** Who says so, for people. */
  from: Type.String({ minLength: 1, maxLength: 40 }),
  /** Left out while that is only likely. */
  endsAt: Type.Optional(Timestamp),
})
export type Eviction = Static<typeof Eviction>

export const MAX_MOVE_REASON = 200

/** The wish of a worker that another machine takes over its work. */
export const MoveWish = Type.Object({ reason: Type.Optional(Type.String({ maxLength: MAX_MOVE_REASON })) })
export type MoveWish = Static<typeof MoveWish>

/**
 * What has become of that wish.
 *
 * `accepted` it is not its turn yet, or the head has not decided · `replacing` another machine is on its way · `no-room` no cloud has
 * room for one · `deferred` too many have asked lately · `refused` for good
 */
export const MoveAnswer = Type.Object({
  state: Type.Union([
    Type.Literal('accepted'),
    Type.Literal('replacing'),
    Type.Literal('no-room'),
    Type.Literal('deferred'),
    Type.Literal('refused'),
  ]),
  /** For people; of a wish that is deferred or refused. */
  why: Type.Optional(Type.String({ maxLength: 300 })),
})
export type MoveAnswer = Static<typeof MoveAnswer>

/** What a machine asks its agent. */
export const AssignmentRequest = Type.Object({
  /** Of the assignment that it has; left out before the first. */
  holding: Type.Optional(Digest),
  /** What the context of that assignment has come to. */
  context: Type.Union([
    Type.Literal('none'),
    Type.Literal('applying'),
    Type.Literal('configured'),
    Type.Literal('failed'),
  ]),
  summary: Type.Optional(ApplySummary),
  /** It was told to drain, and has no more work: it may be deleted. */
  isDrained: Type.Boolean(),
  /** Null when there is no such word; left out by machines that stay, and while nobody knows. */
  eviction: Type.Optional(Type.Union([Type.Null(), Eviction])),
  /** With each question, until it is withdrawn. */
  move: Type.Optional(MoveWish),
  /** With `move`: the answer that it has, null before the first. Another one is news. Older machines leave it out, and get none. */
  moveAnswer: Type.Optional(Type.Union([Type.Null(), MoveAnswer])),
  waitMs: Type.Integer({ minimum: 0, maximum: MAX_ASSIGNMENT_WAIT_MS }),
})
export type AssignmentRequest = Static<typeof AssignmentRequest>

/** What a machine shall be. `digest` is over all the rest, and changes with it. */
export const Assignment = Type.Object({
  digest: Digest,
  /** Left out for a service without a context. */
  context: Type.Optional(
    Type.Object({
      id: Type.Optional(Type.String({ maxLength: 40 })),
      name: Type.String({ maxLength: 100 }),
      version: Type.Integer({ minimum: 1 }),
      text: Type.String({ maxLength: 1_048_576 }),
    }),
  ),
  /** About that context, for the console. */
  notice: Type.Optional(EntryNotice),
  /** Values of the `{{cluster.secret.NAME}}` in its text. */
  secrets: Type.Record(Type.String({ pattern: '^[a-z0-9-]{1,63}$' }), Type.String({ maxLength: 200 })),
  /** Left out for a service that keeps nothing. */
  keep: Type.Optional(
    Type.Object({
      folders: Type.Array(Type.String({ maxLength: 255 }), { maxItems: 8 }),
      /** Seals their copies, in hexadecimal. */
      key: Type.String({ pattern: '^[0-9a-f]{64}$' }),
    }),
  ),
  /** Take no more work, finish what runs, then say so. Taken back when it is false again. */
  isDraining: Type.Boolean(),
})
export type Assignment = Static<typeof Assignment>

/** What the agent answers. `moveAnswer` is for one machine only, and no part of the digest. */
export const AssignmentNews = Type.Object({ ...Assignment.properties, moveAnswer: Type.Optional(MoveAnswer) })
export type AssignmentNews = Static<typeof AssignmentNews>
