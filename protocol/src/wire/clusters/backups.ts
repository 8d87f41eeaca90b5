import { type Static, Type } from 'typebox'
import { Timestamp } from '../common.ts'
import { ClusterSlot } from './clusters.ts'

/*
 * A machine whose service has `keep` sends backups of those folders over `/muster/keep/1` to two cloud agents: its own
 * and one in another cloud. The next machine in its slot restores the newest backup before its context is applied.
 * Agents use the same messages among themselves. Backups are sealed, and agents relay them without opening them.
 */

/** Maximum total size of the files in a machine's backed-up folders. */
export const MAX_BACKUP_FILE_BYTES = 64 * 1024 * 1024
/** Maximum size of a sealed backup. Incompressible data grows slightly. */
const MAX_BACKUP_BYTES = MAX_BACKUP_FILE_BYTES + 8 * 1024 * 1024
/** Bytes of a backup per message. */
export const CHUNK_BYTES = 3 * 1024 * 1024

const Digest = Type.String({ pattern: '^[0-9a-f]{64}$', description: 'a SHA-256 hash in hexadecimal' })
const Offset = Type.Integer({ minimum: 0, maximum: MAX_BACKUP_BYTES })
const Piece = Type.String({ maxLength: (CHUNK_BYTES / 3) * 4, description: 'base64url' })

/** The metadata of one sealed backup. */
export const Backup = Type.Object({
  /** The slot of the machine that made it. */
  slot: ClusterSlot,
  takenAt: Timestamp,
  bytes: Type.Integer({ minimum: 1, maximum: MAX_BACKUP_BYTES }),
  /** SHA-256 of the sealed bytes. */
  digest: Digest,
})
export type Backup = Static<typeof Backup>

/** A request from a machine about its own slot, or from an agent about any slot. */
export const BackupRequest = Type.Union([
  Type.Object({ type: Type.Literal('store'), copy: Backup, offset: Offset, piece: Piece }),
  /** Finds the newest backup of this slot's previous machines, skipping those that turned out to be unusable. */
  Type.Object({ type: Type.Literal('newest'), slot: ClusterSlot, except: Type.Array(Digest, { maxItems: 8 }) }),
  Type.Object({ type: Type.Literal('read'), slot: ClusterSlot, digest: Digest, offset: Offset }),
  /** Adds an event to the cluster's log, such as a failed backup or the result of a restore. */
  Type.Object({
    type: Type.Literal('event'),
    text: Type.String({ minLength: 1, maxLength: 800 }),
    isProblem: Type.Boolean(),
  }),
])
export type BackupRequest = Static<typeof BackupRequest>

/** The response, with the same `type` as the request. */
export const BackupResponse = Type.Union([
  /** The offset of the next expected chunk. If it equals the total size, the backup is on disk. */
  Type.Object({ type: Type.Literal('store'), offset: Offset }),
  /** `isWaiting`: the local backups are damaged, and the agents that may have others are not responding. */
  Type.Object({ type: Type.Literal('newest'), copy: Type.Optional(Backup), isWaiting: Type.Boolean() }),
  Type.Object({ type: Type.Literal('read'), piece: Piece }),
  Type.Object({ type: Type.Literal('event') }),
])
export type BackupResponse = Static<typeof BackupResponse>
