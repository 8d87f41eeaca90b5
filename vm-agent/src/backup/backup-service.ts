import { createNotifier } from '@muster/runtime/async/notifier.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import type { RemainingWork } from '../assignment/remaining-work.ts'
import type { Membership } from '../cluster/membership.ts'
import type { BackUpFolders, BackupDeps, BackupResult, BackupSession, BackupSpec } from './upload-backup.ts'

/** Backs up and restores the folders that a service lists under `keep`. */
export interface BackupService extends RemainingWork {
  readonly service: Service
  /** Why backups keep failing, as a lower-case clause. Undefined while they work. */
  problem(): string | undefined
  /** Restores the predecessor's backup. Call it before anything uses the folders. */
  restore(backupSpec: BackupSpec, signal: AbortSignal): Promise<void>
}

/** Dependencies of `createBackupService`. */
export interface BackupServiceDeps extends BackupDeps {
  readonly membership: Pick<Membership, 'session'>
  /** Returns undefined if there are no folders to back up, or they have not been restored yet. */
  backupSpec(): BackupSpec | undefined
  isDraining(): boolean
  /** Calls the listener when the folders or `isDraining` may have changed. @returns a function that unsubscribes */
  onAssignment(listener: () => void): () => void
}

const BACKUP_INTERVAL_MS = 60_000
/** Backup interval while draining. It is short because anything written after the last backup is lost. */
const DRAINING_BACKUP_INTERVAL_MS = 5_000
/** How long backups must fail before that is a problem. Files that keep changing can spoil a single one. */
const PROBLEM_AFTER_MS = 90_000
const NOT_ACCEPTED = 'its cloud agent does not accept them'
const NO_FINAL_BACKUP = 'could not upload its final backup to its cloud agent; the latest changes may be lost'

/** Backs up the folders periodically. A machine without such folders never loads the backup code. */
export function createBackupService(deps: BackupServiceDeps): BackupService {
  const { clock, membership, backupSpec, isDraining } = deps
  const listeners = new Set<() => void>()
  /**
   * Whether a backup was attempted since draining began. A backup that keeps failing must not block deletion forever.
   */
  let isTriedAtEnd = false
  let failingSince: number | undefined
  let failure: string | undefined

  const emitProblem = async (session: BackupSession, text: string, signal: AbortSignal) => {
    const { emitClusterEvent } = await import('./upload-backup.ts')
    return await emitClusterEvent(session, { clock, text, isProblem: true }, signal)
  }

  /** @param isRejected - checks that a failed upload is not due to a cloud agent that is down, which has its own status */
  const trackFailure = async (result: BackupResult, isRejected: () => Promise<boolean>) => {
    failingSince = result.isUploadPending || result.failure !== undefined ? (failingSince ?? clock.now()) : undefined
    if (failingSince === undefined || clock.now() - failingSince < PROBLEM_AFTER_MS) failure = undefined
    else if (result.failure !== undefined) failure = result.failure
    else if (failure !== NOT_ACCEPTED) failure = (await isRejected()) ? NOT_ACCEPTED : undefined
  }

  const runOnce = async (copy: BackUpFolders, signal: AbortSignal) => {
    const session = membership.session()
    const folders = backupSpec()
    const isAtEnd = isDraining()
    if (session === undefined || folders === undefined) return
    const result = await copy(session, folders, signal)
    // The second upload rules out an agent that has only just come back.
    const isRejected = async () =>
      (await emitProblem(session, 'could not upload its backups to its cloud agent', signal)) &&
      (await copy(session, folders, signal)).isUploadPending
    if (!isAtEnd) await trackFailure(result, isRejected)
    if (isTriedAtEnd === isAtEnd) return
    if (isAtEnd && result.isUploadPending) {
      // Wait only for a cloud agent that is down, not for one that rejects the backup. Sending the event distinguishes
      // the two.
      if (!(await emitProblem(session, NO_FINAL_BACKUP, signal))) return
    }
    isTriedAtEnd = isAtEnd
    for (const listener of listeners) listener()
  }

  const follow = async (signal: AbortSignal, changed: (signal: AbortSignal) => Promise<void>) => {
    let copy: BackUpFolders | undefined
    while (!signal.aborted) {
      const intervalMs = isDraining() ? DRAINING_BACKUP_INTERVAL_MS : BACKUP_INTERVAL_MS
      const pause = timeoutSignal(clock, intervalMs, signal)
      const rung = changed(backupSpec() === undefined ? signal : pause.signal).catch(() => undefined)
      if (backupSpec() !== undefined) copy ??= (await import('./upload-backup.ts')).createFolderBackup(deps)
      if (copy !== undefined) await runOnce(copy, signal)
      await rung
      pause.cancel()
    }
  }

  return {
    isPending: () => isDraining() && backupSpec() !== undefined && !isTriedAtEnd,
    problem: () =>
      failure === undefined || backupSpec() === undefined ? undefined : `its backups are failing: ${failure}`,
    onChange(listener) {
      listeners.add(listener)
      return () => void listeners.delete(listener)
    },
    async restore(folders, signal) {
      const { restoreBackup } = await import('./restore-backup.ts')
      await restoreBackup(deps, folders, membership.session, signal)
    },
    service: {
      name: 'backup',
      async run({ signal, ready }) {
        const notifier = createNotifier()
        const stop = deps.onAssignment(notifier.notify)
        ready()
        try {
          await follow(signal, notifier.next)
        } catch (error) {
          if (!signal.aborted) throw error
        } finally {
          stop()
        }
      },
    },
  }
}
