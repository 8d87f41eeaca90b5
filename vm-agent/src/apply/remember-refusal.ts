import { waitsForValues } from '@muster/protocol/wire/unfilled-apply.ts'
import { SYSTEM_PATH } from '@muster/runtime/process/system-environment.ts'
import { ApplyError } from './apply-error.ts'
import { rememberApply } from './apply-history.ts'
import { takeApplyLock } from './apply-lock.ts'
import type { ApplyDeps, ApplyReport } from './apply-report.ts'
import { readPresentContext } from './memory/recollect.ts'

/**
 * Remembers that a new version waits for values: nobody may have been there when it came, and the machine has to say so
 * after a restart, too. A machine without a context keeps no trace of one that was refused.
 */
export async function rememberRefusal(deps: ApplyDeps, report: ApplyReport): Promise<void> {
  const { stateDirectory, clock, path = SYSTEM_PATH } = deps
  if (!waitsForValues(report.summary)) return
  try {
    if ((await readPresentContext(stateDirectory)) === undefined) return
    const holder = { waitSeconds: 0, command: 'muster-agent apply', now: clock.now(), path }
    const lock = await takeApplyLock(stateDirectory, holder)
    try {
      await rememberApply(stateDirectory, report)
    } finally {
      await lock.release()
    }
  } catch (error) {
    if (!(error instanceof ApplyError)) throw error
    deps.log.warn({ code: error.code }, 'cannot save that the context waits for values')
  }
}
