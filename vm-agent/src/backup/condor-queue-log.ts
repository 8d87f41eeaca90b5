import { constants, type FileHandle, open } from 'node:fs/promises'
import { MAX_BACKUP_FILE_BYTES } from '@muster/protocol/wire/clusters/backups.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { withHostPath } from '@muster/runtime/files/tree/host-path.ts'
import { BackupError } from './backup-error.ts'

/*
 * HTCondor stores the jobs of all users in one append-only file, and has no setting that limits a user's bytes in it.
 * Each line is a record: `101 KEY …` creates a ClassAd, `102 KEY` destroys it, `103 KEY NAME VALUE` and `104 KEY NAME`
 * change an attribute, and `105` and `106` enclose a transaction. A key is `SUBMISSION.JOB`, where job -1 holds what the
 * jobs of a submission share, and submission 0 is the queue's own state. See `src/condor_utils/classad_log.h` in HTCondor.
 */

/** Name of the file in the spool folder. */
export const QUEUE_LOG = 'job_queue.log'
/** Maximum size of the queue in a backup. The rest is for the other essential files. */
export const MAX_QUEUE_LOG_BYTES = MAX_BACKUP_FILE_BYTES - 4 * 1024 * 1024

const READ_BYTES = 1024 * 1024
/** Length of the start of a record that is decoded: enough for its key and an owner's name. */
const PREFIX_BYTES = 128
const NEWLINE = 0x0a
const RECORD = /^(10\d)(?: (\d+)\.(-?\d+)(?: Owner "([^"]*)")?)?/i
const [DESTROY, BEGIN, COMMIT] = ['102', '105', '106']
const QUEUE_STATE = 0

interface Submission {
  readonly id: number
  owner: string
  bytes: number
  isRemoved: boolean
}

interface LogRecord {
  readonly type: string
  readonly submission: number
  /** Whether it is about the submission as a whole. */
  readonly isShared: boolean
  /** Defined if the record sets it. */
  readonly owner: string | undefined
  /** Offset of the next record. */
  readonly end: number
  readonly bytes: number
  /** Its text. Incomplete if `bytes` exceeds `MAX_QUEUE_LOG_BYTES`. */
  readonly pieces: readonly Buffer[]
}

/** A queue log that fits in a backup. */
export interface TrimmedQueueLog {
  readonly content: Uint8Array
  /** The users of whom some jobs are missing, in alphabetical order. */
  readonly trimmedOwners: readonly string[]
}

/**
 * Reads the committed records of a queue log, which HTCondor may be appending to. If they exceed `MAX_QUEUE_LOG_BYTES`,
 * the owners share that space equally, each with their smallest submissions first.
 * @param path - canonical path under `root`
 * @throws {BackupError} unreadable, too-large
 */
export async function trimQueueLog(root: string, path: string): Promise<TrimmedQueueLog> {
  try {
    const flags = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK
    // HTCondor compacts the log into a new file, so both passes must use one handle.
    const file = await withHostPath(root, path, (hostPath) => open(hostPath, flags))
    return await trim(file).finally(() => file.close())
  } catch (cause) {
    if (cause instanceof BackupError || systemCode(cause) === undefined) throw cause
    throw new BackupError('unreadable', `${path} cannot be read`, { cause })
  }
}

async function trim(file: FileHandle): Promise<TrimmedQueueLog> {
  const { submissions, committedBytes } = await measure(file)
  const kept = selectSubmissions(submissions)
  const content = Buffer.alloc(submissions.reduce((sum, { id, bytes }) => sum + (kept.has(id) ? bytes : 0), 0))
  let length = 0
  await forEachRecord(file, committedBytes, ({ type, submission, pieces }) => {
    if (type === BEGIN || type === COMMIT || !kept.has(submission)) return
    for (const piece of pieces) length += piece.copy(content, length)
  })
  const owners = new Set(submissions.filter(({ id }) => !kept.has(id)).map(({ owner }) => owner))
  return { content: content.subarray(0, length), trimmedOwners: [...owners].sort() }
}

/** Finds the submissions that are still in the queue, and the end of the last complete transaction. */
async function measure(file: FileHandle) {
  const all = new Map<number, Submission>()
  let committedBytes = 0
  let isInTransaction = false
  await forEachRecord(file, (await file.stat()).size, ({ type, submission: id, isShared, owner, bytes, end }) => {
    if (type === BEGIN || type === COMMIT) isInTransaction = type === BEGIN
    else {
      const submission = all.get(id) ?? { id, owner: 'an unknown user', bytes: 0, isRemoved: false }
      all.set(id, submission)
      submission.bytes += bytes
      if (isShared) Object.assign(submission, { owner: owner ?? submission.owner, isRemoved: type === DESTROY })
    }
    if (!isInTransaction) committedBytes = end
  })
  return { submissions: [...all.values()].filter(({ isRemoved }) => !isRemoved), committedBytes }
}

/** @returns the IDs of the submissions that fit */
function selectSubmissions(submissions: readonly Submission[]): ReadonlySet<number> {
  let left = MAX_QUEUE_LOG_BYTES - (submissions.find(({ id }) => id === QUEUE_STATE)?.bytes ?? 0)
  if (left < 0) throw new BackupError('too-large', `${QUEUE_LOG} is too large even without its jobs`)
  const jobs = submissions.filter(({ id }) => id !== QUEUE_STATE).sort((one, other) => one.bytes - other.bytes)
  const ranked = [...Map.groupBy(jobs, ({ owner }) => owner).values()].flatMap((own) => {
    let share = 0
    return own.map(({ id, bytes }) => {
      share += bytes
      return { id, bytes, share }
    })
  })
  const kept = new Set([QUEUE_STATE])
  for (const { id, bytes } of ranked.sort((one, other) => one.share - other.share)) {
    if (bytes > left) continue
    left -= bytes
    kept.add(id)
  }
  return kept
}

/** Visits the complete lines among the first `size` bytes. */
async function forEachRecord(file: FileHandle, size: number, visit: (record: LogRecord) => void): Promise<void> {
  let pieces: Buffer[] = []
  let start = 0
  for (let offset = 0; offset < size; ) {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(Math.min(READ_BYTES, size - offset)), {
      position: offset,
    })
    if (bytesRead === 0) return
    for (let rest = buffer.subarray(0, bytesRead); rest.length > 0; ) {
      const piece = rest.subarray(0, rest.indexOf(NEWLINE) + 1 || rest.length)
      rest = rest.subarray(piece.length)
      if (offset - start <= MAX_QUEUE_LOG_BYTES) pieces.push(piece)
      offset += piece.length
      if (piece.at(-1) !== NEWLINE) break
      visit(decodeRecord(pieces, start, offset))
      pieces = []
      start = offset
    }
  }
}

function decodeRecord(pieces: readonly Buffer[], start: number, end: number): LogRecord {
  let prefix = ''
  for (const piece of pieces) prefix += piece.toString('latin1', 0, PREFIX_BYTES - prefix.length)
  const [, type = '', id, job, owner] = RECORD.exec(prefix) ?? []
  const submission = Number(id ?? QUEUE_STATE)
  const isShared = job === '-1' && submission !== QUEUE_STATE
  return { type, submission, isShared, owner, end, bytes: end - start, pieces }
}
