import { waitsForValues } from '@muster/protocol/format/apply-result.ts'
import { ApplyError } from '../apply-error.ts'
import type { ApplyDeps, ApplyReport } from '../apply-report.ts'
import { readPresentContext } from '../inventory/prior-state.ts'
import { recordApply } from './apply-history.ts'
import { takeApplyLock } from './apply-lock.ts'

/**
 * Records in the history that a new version was rejected for missing parameters. It may have arrived unattended, so the
 * status must survive a restart. Nothing is recorded on a machine without a context.
 */
export async function recordRefusal(deps: ApplyDeps, report: ApplyReport): Promise<void> {
  const { stateDirectory } = deps
  if (!waitsForValues(report.summary)) return
  try {
    if ((await readPresentContext(stateDirectory)) === undefined) return
    const lock = await takeApplyLock(stateDirectory, { waitSeconds: 0, command: 'muster-agent apply' })
    try {
      await recordApply(stateDirectory, report)
    } finally {
      await lock.release()
    }
  } catch (error) {
    if (!(error instanceof ApplyError)) throw error
    deps.log.warn({ code: error.code }, 'cannot record that the context is missing parameter values')
  }
}
