import { SYSTEM_PATH } from '@muster/runtime/process/system-environment.ts'
import { ApplyError } from '../apply/apply-error.ts'
import type { ApplyDeps, Recovery } from '../apply/apply-report.ts'
import { recoverJournal } from '../apply/journal/recover-journal.ts'
import { packageHostOf, transactionDepsOf } from '../apply/journal/transaction-deps.ts'
import { repairInterrupted } from '../apply/packages/software.ts'
import { waitForCloudInit, waitForLocks } from '../apply/packages/wait.ts'
import { recordRecovery } from '../apply/state/apply-history.ts'
import { takeApplyLock } from '../apply/state/apply-lock.ts'
import { readUnfinishedApply, type UnfinishedApply, writeUnfinishedApply } from '../apply/state/unfinished-apply.ts'

/** How long to wait for a manual apply that is running while the agent starts. */
const LOCK_WAIT_SECONDS = 30

/**
 * Rolls back an interrupted apply and records that in the history.
 * @param options.isAbandoned - the apply will not be resumed, so the package database is repaired now
 * @returns undefined if another process already did
 * @throws {ApplyError} locked, not-permitted, journal-damaged
 */
export async function recoverApply(
  deps: ApplyDeps,
  signal: AbortSignal,
  { isAbandoned = false } = {},
): Promise<Recovery | undefined> {
  const path = deps.path ?? SYSTEM_PATH
  const lock = await takeApplyLock(deps.stateDirectory, {
    waitSeconds: LOCK_WAIT_SECONDS,
    command: 'muster-agent run',
    signal,
  })
  try {
    const journal = transactionDepsOf(deps, { path, clock: deps.clock })
    if (isAbandoned) await writeUnfinishedApply(deps.stateDirectory, undefined)
    const recovery = await recoverJournal(isAbandoned ? { ...journal, recoverPackages: journal.undoPackages } : journal)
    if (recovery !== undefined) {
      const { isComplete, problems, contextDigest } = recovery
      deps.log.warn({ isComplete, problems, contextDigest }, 'rolled back an interrupted apply')
      await remember(deps, recovery)
    }
    return recovery
  } finally {
    await lock.release()
  }
}

/**
 * Repairs the package database if a crash interrupted an installation.
 * @returns the apply to resume. It is read under the lock, so it is not one that is still running.
 * @throws {ApplyError} locked, not-permitted, aborted
 */
export async function repairPackages(
  deps: ApplyDeps,
  options: { readonly waitSeconds: number; readonly signal: AbortSignal },
): Promise<UnfinishedApply | undefined> {
  const host = packageHostOf(deps, options.signal)
  const lock = await takeApplyLock(deps.stateDirectory, { ...options, command: 'muster-agent run' })
  try {
    if (deps.root !== '/') return undefined
    await waitForCloudInit(host)
    const failure = (await waitForLocks(host)) ?? (await repairInterrupted(host))
    if (failure !== undefined) deps.log.warn({ problem: failure.message }, 'cannot repair the package database')
    return await readUnfinishedApply(deps.stateDirectory)
  } finally {
    await lock.release()
  }
}

/** Only logs a failure: a full disk must not stop the agent. */
async function remember(deps: ApplyDeps, recovery: Recovery): Promise<void> {
  try {
    await recordRecovery(deps.stateDirectory, recovery, deps.clock.now())
  } catch (error) {
    if (!(error instanceof ApplyError)) throw error
    deps.log.warn({ code: error.code }, 'cannot record the rollback in the history')
  }
}
