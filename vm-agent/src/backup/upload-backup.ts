import { createHash } from 'node:crypto'
import { digestText } from '@muster/contexts/context/digest.ts'
import type { Mesh, PeerId } from '@muster/mesh/mesh.ts'
import { createBackupClient } from '@muster/mesh/rpc/backup-client.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { Secret } from '@muster/protocol/secret.ts'
import type { Assignment } from '@muster/protocol/wire/clusters/assignments.ts'
import type { Backup } from '@muster/protocol/wire/clusters/backups.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { ApplyError } from '../apply/apply-error.ts'
import { agentsFor } from '../assignment/poll-assignment.ts'
import type { Membership } from '../cluster/membership.ts'
import { formatSkipped, readFolders } from './archive-folders.ts'
import { BackupError } from './backup-error.ts'
import { listFolders } from './list-folders.ts'
import { sealArchive } from './seal-archive.ts'

/** The backup settings of an assignment: folders and encryption key. */
export type BackupSpec = NonNullable<Assignment['keep']>
/** This machine's mesh and node. */
export type BackupSession = NonNullable<ReturnType<Membership['session']>>

/** Dependencies of backup and restore. */
export interface BackupDeps {
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  /** The machine's root directory. */
  readonly root: string
}

/** The result of one attempt to back up the folders. */
export interface BackupResult {
  /** True if this cloud's agent did not accept the backup. */
  readonly isUploadPending: boolean
  /** Why no backup could be made of the folders. */
  readonly failure?: string
}

/** Uploads a backup to the cloud agents that do not have the folders' current content. */
export type BackUpFolders = (
  session: BackupSession,
  backupSpec: BackupSpec,
  signal: AbortSignal,
) => Promise<BackupResult>

/** Upload timeout, enough for 64 MiB over a slow link between clouds. */
const UPLOAD_TIMEOUT_MS = 10 * 60_000
const EVENT_TIMEOUT_MS = 10_000
/** Granularity of file timestamps. A change within this time of a backup might go undetected. */
const COARSE_MS = 50

/** One of the two backup destinations: this cloud, and one other cloud. */
interface Holder {
  /** The cloud agent that received the last backup. */
  peer: PeerId | undefined
  /** Fingerprint of the content that it has. */
  fingerprint: string | undefined
}

/**
 * Creates the backup function, which tracks what each destination has. Each problem is logged and reported to the owner
 * once.
 */
export function createFolderBackup({ clock, random, log, root }: BackupDeps): BackUpFolders {
  const holders: readonly Holder[] = [newHolder(), newHolder()]
  let problem: string | undefined
  let skipped: string | undefined

  const reportSkipped = async (session: BackupSession, paths: readonly string[], signal: AbortSignal) => {
    const next = paths.length === 0 ? undefined : formatSkipped(paths)
    if (next === skipped) return
    const text =
      next === undefined
        ? 'backs up all its files again'
        : `backs up its folders without ${next}: too large, too many or still being written`
    log.warn({ skipped: next }, 'the files that are left out of backups have changed')
    if (await emitClusterEvent(session, { clock, text, isProblem: next !== undefined }, signal)) skipped = next
  }

  const store = async (
    { node }: BackupSession,
    holder: Holder,
    agents: readonly PeerId[],
    {
      copy,
      sealed,
      fingerprint,
    }: { readonly copy: Backup; readonly sealed: Uint8Array; readonly fingerprint: string | undefined },
    signal: AbortSignal,
  ) => {
    const isLast = (peer: PeerId) => peer === holder.peer
    for (const peer of [...agents.filter(isLast), ...agents.filter((one) => !isLast(one))]) {
      const limit = timeoutSignal(clock, UPLOAD_TIMEOUT_MS, signal)
      try {
        await createBackupClient(node.programs).store(peer, copy, sealed, limit.signal)
        Object.assign(holder, { peer, fingerprint })
        return true
      } catch (error) {
        signal.throwIfAborted()
        if (!(error instanceof CodedError) && !limit.signal.aborted) throw error
        log.warn({ agent: peer, error }, 'a cloud agent did not accept the backup')
      } finally {
        limit.cancel()
      }
    }
    holder.fingerprint = undefined
    return false
  }

  /** @returns false if this cloud's agent did not accept the backup */
  const backUpNow = async (session: BackupSession, { folders, key }: BackupSpec, signal: AbortSignal) => {
    const slot = session.mesh.membership()?.slot
    const agents = backupAgents(session.mesh)
    // Include the key, because backups encrypted with a previous key are useless.
    const fingerprintOf = (fingerprint: string) => digestText(`${key} ${fingerprint}`)
    const before = await listFolders(root, folders)
    const lacking = holders.filter(
      (one, index) => one.fingerprint !== fingerprintOf(before.fingerprint) && (agents[index] ?? []).length > 0,
    )
    if (slot === undefined || before.folders.length === 0 || lacking.length === 0) return true
    const takenAt = clock.now()
    const { listing, archive } = await readFolders(root, folders, { clock, signal })
    const sealed = await sealArchive(archive, new Secret(key), random)
    const digest = createHash('sha256').update(sealed).digest('hex')
    const copy = { slot, takenAt: isoTime(takenAt), bytes: sealed.length, digest }
    await reportSkipped(session, listing.skipped, signal)
    const fingerprint = listing.changedAt + COARSE_MS < takenAt ? fingerprintOf(listing.fingerprint) : undefined
    const taken: boolean[] = []
    for (const [index, holder] of holders.entries()) {
      const give = () => store(session, holder, agents[index] ?? [], { copy, sealed, fingerprint }, signal)
      taken.push(!lacking.includes(holder) || (await give()))
    }
    log.debug({ bytes: sealed.length, files: archive.contents.length }, 'backed up the folders')
    return taken[0] === true
  }

  return async (session, backupSpec, signal) => {
    try {
      const isTaken = await backUpNow(session, backupSpec, signal)
      if (problem !== undefined) log.info({}, 'backups are working again')
      problem = undefined
      return { isUploadPending: !isTaken }
    } catch (error) {
      signal.throwIfAborted()
      if (!(error instanceof BackupError || error instanceof ApplyError)) throw error
      const result = { isUploadPending: false, failure: error.message }
      if (problem === error.message) return result
      problem = error.message
      log.error({ error }, 'cannot back up the folders')
      await emitClusterEvent(
        session,
        { clock, text: `could not back up its folders: ${problem}`, isProblem: true },
        signal,
      )
      return result
    }
  }
}

/** Returns the agents of this cloud and those of all other clouds. A backup goes to one agent from each list. */
function backupAgents(mesh: Mesh): readonly [readonly PeerId[], readonly PeerId[]] {
  const own = agentsFor(mesh)
  const cloud = mesh.membership()?.slot.cloud
  const others = (mesh.definition()?.clouds ?? []).filter(({ name }) => name !== cloud)
  return [own, own.length === 0 ? [] : others.flatMap(({ agents }) => agents.map(({ peer }) => peer))]
}

/**
 * Emits a cluster event through the cloud agent. It is not retried, since the machine's log has it too.
 * @returns whether the cloud agent accepted it
 */
export async function emitClusterEvent(
  { mesh, node }: BackupSession,
  { clock, text, isProblem }: { readonly clock: Clock; readonly text: string; readonly isProblem: boolean },
  signal: AbortSignal,
): Promise<boolean> {
  const [agent] = agentsFor(mesh)
  if (agent === undefined) return false
  const limit = timeoutSignal(clock, EVENT_TIMEOUT_MS, signal)
  try {
    await createBackupClient(node.programs).report(agent, text.slice(0, MAX_MESSAGE_CHARS), isProblem, limit.signal)
    return true
  } catch (error) {
    signal.throwIfAborted()
    if (!(error instanceof CodedError) && !limit.signal.aborted) throw error
    return false
  } finally {
    limit.cancel()
  }
}

const MAX_MESSAGE_CHARS = 800

function newHolder(): Holder {
  return { peer: undefined, fingerprint: undefined }
}
