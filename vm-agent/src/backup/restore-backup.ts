import { isSameMachine } from '@muster/clusters/definition/slots.ts'
import { createBackupClient } from '@muster/mesh/rpc/backup-client.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { Secret } from '@muster/protocol/secret.ts'
import type { Backup } from '@muster/protocol/wire/clusters/backups.ts'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import { retryDelayMs } from '@muster/runtime/time/retry.ts'
import { ApplyError } from '../apply/apply-error.ts'
import { agentsFor } from '../assignment/poll-assignment.ts'
import { BackupError } from './backup-error.ts'
import { listFolders } from './list-folders.ts'
import { restoreFolders } from './restore-folders.ts'
import { openArchive } from './seal-archive.ts'
import { type BackupDeps, type BackupSession, type BackupSpec, emitClusterEvent } from './upload-backup.ts'

/**
 * `damaged`: try an older backup. `later`: retry after a delay, because no agent responded, the disk is full or the
 * backup is not ready.
 */
type Outcome = 'done' | 'damaged' | 'later'

const TIMEOUT_MS = 10 * 60_000
const AGAIN = { baseMs: 1_000, maxMs: 30_000 } as const

/**
 * Restores the backup of the previous machine in this slot. Retries until it succeeds or there is definitely no backup,
 * so that a queue does not start empty just because a cloud agent is briefly down.
 * @param sessionOf - returns undefined while the machine is not in a cluster
 * @throws the signal's reason
 */
export async function restoreBackup(
  deps: BackupDeps,
  backupSpec: BackupSpec,
  sessionOf: () => BackupSession | undefined,
  signal: AbortSignal,
): Promise<void> {
  const { clock, random } = deps
  const unusable: string[] = []
  for (let failures = 0; ; ) {
    const session = sessionOf()
    const outcome =
      session === undefined ? 'later' : await tryToRestore(deps, { session, backupSpec, unusable }, signal)
    if (outcome === 'done') return
    if (outcome === 'later') await clock.sleep(retryDelayMs(failures++, AGAIN, random), signal)
  }
}

interface Trial {
  readonly session: BackupSession
  readonly backupSpec: BackupSpec
  /** Digests of backups that cannot be opened. */
  readonly unusable: string[]
}

async function tryToRestore(deps: BackupDeps, trial: Trial, signal: AbortSignal): Promise<Outcome> {
  const { clock, log } = deps
  const { session, unusable } = trial
  const limit = timeoutSignal(clock, TIMEOUT_MS, signal)
  const report = (text: string, isProblem: boolean) => emitClusterEvent(session, { clock, text, isProblem }, signal)
  let copy: Backup | undefined
  try {
    const found = await findBackup(trial, limit.signal)
    copy = found?.copy
    if (found === undefined || found.isWaiting) return 'later'
    if (copy === undefined) {
      if (unusable.length > 0) await report('is starting with empty folders: no usable backup was found', true)
      return 'done'
    }
    if (await isOlderThanFiles(deps, trial, copy)) return 'done'
    const skipped = await restore(deps, trial, copy, limit.signal)
    log.info({ takenAt: copy.takenAt }, 'restored the backup of the previous machine')
    await report(`restored the previous machine's backup from ${copy.takenAt}; later changes are lost`, false)
    if (skipped !== undefined) await report(`restored an incomplete backup, without ${skipped}`, true)
    return 'done'
  } catch (error) {
    signal.throwIfAborted()
    if (!(error instanceof CodedError) && !limit.signal.aborted) throw error
    log.warn({ error }, 'cannot restore the backup of the previous machine')
    if (error instanceof BackupError && error.code === 'damaged' && copy !== undefined) {
      unusable.push(copy.digest)
      await report(`cannot use its backup from ${copy.takenAt}; trying an older one`, true)
      return 'damaged'
    }
    if (error instanceof BackupError || error instanceof ApplyError) {
      await report(`is waiting because its backup cannot be restored: ${error.message}`, true)
    }
    return 'later'
  } finally {
    limit.cancel()
  }
}

/**
 * Whether a backup was taken from the files that this machine still has. It is then restoring only because its saved
 * assignment was lost, and would overwrite its latest changes.
 */
async function isOlderThanFiles({ root }: BackupDeps, { session, backupSpec }: Trial, copy: Backup): Promise<boolean> {
  const slot = session.mesh.membership()?.slot
  if (slot === undefined || !isSameMachine(slot, copy.slot)) return false
  const { entries } = await listFolders(root, backupSpec.folders)
  return entries.some(({ entry }) => entry.type === 'file')
}

async function findBackup({ session: { mesh, node }, unusable }: Trial, signal: AbortSignal) {
  const [agent] = agentsFor(mesh)
  const slot = mesh.membership()?.slot
  if (agent === undefined || slot === undefined) return undefined
  return await createBackupClient(node.programs).newest(agent, slot, unusable, signal)
}

/** @returns what the backup lacks, if anything */
async function restore(
  { root }: BackupDeps,
  trial: Trial,
  copy: Backup,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { mesh, node } = trial.session
  const [agent = ''] = agentsFor(mesh)
  const slot = mesh.membership()?.slot ?? copy.slot
  const sealed = await createBackupClient(node.programs).read(agent, slot, copy, signal)
  const archive = await openArchive(sealed, new Secret(trial.backupSpec.key))
  await restoreFolders(root, archive, trial.backupSpec.folders)
  return archive.skipped
}
