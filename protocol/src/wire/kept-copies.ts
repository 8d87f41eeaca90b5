import { type Static, Type } from 'typebox'
import { ClusterSlot } from './clusters.ts'
import { Timestamp } from './common.ts'

/*
 * A machine whose service has `keep` gives copies of those folders to cloud agents, over `/muster/keep/1`: to that of its own
 * cloud, and to one of another cloud. The next machine of its place gets the newest copy before its context is applied. Agents
 * ask each other in the same words. Copies are sealed: agents pass them on and need not open them.
 */

/** Most bytes in the files of all kept folders of a machine. */
export const MAX_KEPT_BYTES = 64 * 1024 * 1024
/** What does not compress grows a little. */
const MAX_COPY_BYTES = MAX_KEPT_BYTES + 8 * 1024 * 1024
/** Bytes of a copy in one message. */
export const PIECE_BYTES = 3 * 1024 * 1024

const Digest = Type.String({ pattern: '^[0-9a-f]{64}$', description: 'a SHA-256 in hexadecimal' })
const Offset = Type.Integer({ minimum: 0, maximum: MAX_COPY_BYTES })
const Piece = Type.String({ maxLength: (PIECE_BYTES / 3) * 4, description: 'base64url' })

/** One sealed copy. */
export const KeptCopy = Type.Object({
  /** Of the machine that it is from. */
  slot: ClusterSlot,
  takenAt: Timestamp,
  bytes: Type.Integer({ minimum: 1, maximum: MAX_COPY_BYTES }),
  /** Of the sealed bytes. */
  digest: Digest,
})
export type KeptCopy = Static<typeof KeptCopy>

/** Of a machine about its own place, or of an agent about any. */
export const KeepQuestion = Type.Union([
  Type.Object({ type: Type.Literal('store'), copy: KeptCopy, offset: Offset, piece: Piece }),
  /** For the newest copy of former machines of this place, except for those that could not be used. */
  Type.Object({ type: Type.Literal('newest'), slot: ClusterSlot, except: Type.Array(Digest, { maxItems: 8 }) }),
  Type.Object({ type: Type.Literal('read'), slot: ClusterSlot, digest: Digest, offset: Offset }),
  /** For the owner of the cluster: why there is no copy, or what became of it. */
  Type.Object({
    type: Type.Literal('tell'),
    text: Type.String({ minLength: 1, maxLength: 800 }),
    isTrouble: Type.Boolean(),
  }),
])
export type KeepQuestion = Static<typeof KeepQuestion>

/** Its answer, of the same type. */
export const KeepAnswer = Type.Union([
  /** The offset of the piece that is wanted next; all bytes: the copy is on disk. */
  Type.Object({ type: Type.Literal('store'), offset: Offset }),
  /** `isWaiting`: the copies here are damaged, and who may have others does not answer. */
  Type.Object({ type: Type.Literal('newest'), copy: Type.Optional(KeptCopy), isWaiting: Type.Boolean() }),
  Type.Object({ type: Type.Literal('read'), piece: Piece }),
  Type.Object({ type: Type.Literal('tell') }),
])
export type KeepAnswer = Static<typeof KeepAnswer>
