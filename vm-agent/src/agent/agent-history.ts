import { isStateError } from '../apply/apply-error.ts'
import type { ApplyDeps, Recovery } from '../apply/apply-report.ts'
import { readInterrupted } from '../apply/packages/interrupted.ts'
import { readApplyStatus } from '../apply/state/apply-status.ts'
import type { AgentHistory } from './agent-deps.ts'

/**
 * Reads the state left by earlier runs. An interrupted apply (after a power cut, for example) is rolled back first.
 * An unusable state file blocks applies, but not the agent: the machine must stay reachable, and a head keep scaling.
 * @throws {ApplyError} locked, not-permitted, journal-damaged
 */
export async function readAgentHistory(deps: ApplyDeps, signal: AbortSignal): Promise<AgentHistory> {
  try {
    return await recoverAndRead(deps, signal)
  } catch (error) {
    if (!isStateError(error)) throw error
    deps.log.error({ code: error.code, error }, 'cannot use the state; no context can be applied')
    return { context: undefined, lastApply: undefined, notices: [`${error.message}. ${error.hint}`] }
  }
}

async function recoverAndRead(deps: ApplyDeps, signal: AbortSignal): Promise<AgentHistory> {
  const { hasOpenJournal } = await readApplyStatus(deps.stateDirectory)
  const recovery = hasOpenJournal ? await recover(deps, signal) : undefined
  const { context, lastApply } = await readApplyStatus(deps.stateDirectory)
  const hasPackages = recovery !== undefined && (await readInterrupted(deps.stateDirectory)) !== undefined
  return {
    context,
    lastApply: lastApply?.summary,
    notices: recovery === undefined ? [] : [formatRecovery(recovery, hasPackages)],
  }
}

async function recover(deps: ApplyDeps, signal: AbortSignal): Promise<Recovery | undefined> {
  const { recoverApply } = await import('./recover-apply.ts')
  return recoverApply(deps, signal)
}

function formatRecovery({ isComplete, problems }: Recovery, hasPackages: boolean): string {
  if (isComplete && hasPackages) return 'An interrupted apply was rolled back, except for its changes to packages.'
  return isComplete
    ? 'An interrupted apply was rolled back: the machine is back in its previous state.'
    : `An interrupted apply could NOT be fully rolled back: ${problems.slice(0, 3).join('; ')}`
}
