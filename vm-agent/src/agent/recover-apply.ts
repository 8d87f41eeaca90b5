import { SYSTEM_PATH } from '@muster/runtime/process/system-environment.ts'
import { transactionDepsOf } from '../apply/apply-context.ts'
import { ApplyError } from '../apply/apply-error.ts'
import type { ApplyDeps, Recovery } from '../apply/apply-report.ts'
import { recoverJournal } from '../apply/journal/recover-journal.ts'
import { recordRecovery } from '../apply/state/apply-history.ts'
import { takeApplyLock } from '../apply/state/apply-lock.ts'

/** How long to wait for a manual apply that is running while the agent starts. */
const LOCK_WAIT_SECONDS = 30

/**
 * Rolls back an interrupted apply and records that in the history.
 * @returns undefined if another process already did
 * @throws {ApplyError} locked, not-permitted, journal-damaged
 */
export async function recoverApply(deps: ApplyDeps, signal: AbortSignal): Promise<Recovery | undefined> {
  const path = deps.path ?? SYSTEM_PATH
  const lock = await takeApplyLock(deps.stateDirectory, {
    waitSeconds: LOCK_WAIT_SECONDS,
    command: 'muster-agent run',
    now: deps.clock.now(),
    path,
    signal,
  })
  try {
    const recovery = await recoverJournal(transactionDepsOf(deps, { path, clock: deps.clock }))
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

/** Only logs a failure: a full disk must not stop the agent. */
async function remember(deps: ApplyDeps, recovery: Recovery): Promise<void> {
  try {
    await recordRecovery(deps.stateDirectory, recovery, deps.clock.now())
  } catch (error) {
    if (!(error instanceof ApplyError)) throw error
    deps.log.warn({ code: error.code }, 'cannot record the rollback in the history')
  }
}
