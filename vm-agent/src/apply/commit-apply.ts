import type { ParameterOrigin } from '@muster/contexts/parameters/origins.ts'
import type { PlanResult } from '@muster/contexts/plan/plan.ts'
import type { UsageEntry } from '@muster/protocol/wire/machines/usage.ts'
import type { ApplyDeps, ApplyRequest } from './apply-report.ts'
import type { RecordingMachine } from './create-machine.ts'
import { encodeInventory, INVENTORY_FILE } from './inventory/inventory.ts'
import type { StateText, Transaction } from './journal/transaction.ts'
import { INTERRUPTED_FILE } from './packages/interrupted.ts'
import { encodeRunState, RUN_STATE_FILE, type RunState, withPastRuns } from './state/run-state.ts'
import { encodeSavedContext, readSavedContext, SAVED_CONTEXT_FILE } from './state/saved-context.ts'
import { encodeParameters, PARAMETERS_FILE } from './state/saved-parameters.ts'
import { encodeUsage, USAGE_FILE } from './state/saved-usage.ts'

/** An apply whose changes have been made but not yet committed. */
export interface FinishedApply {
  readonly request: ApplyRequest
  readonly planned: Pick<PlanResult, 'waitingFor' | 'values'> & { readonly origins: readonly ParameterOrigin[] }
  readonly machine: RecordingMachine
  /** The run state before this apply. */
  readonly runState: RunState
  readonly usage?: readonly UsageEntry[] | undefined
}

/**
 * Commits an apply together with the state files that describe the result: the inventory, the run state, the
 * parameters, the usage, and the context to replan.
 */
export async function commitApply(deps: ApplyDeps, transaction: Transaction, made: FinishedApply): Promise<void> {
  const { request, planned, machine, runState } = made
  const before = machine.inventory.context
  // While a context waits for cluster values, the previous context remains the current one.
  const context = planned.waitingFor.length > 0 ? before : request.context
  const texts: StateText[] = [{ name: INVENTORY_FILE, text: encodeInventory(machine.inventory.finish(context)) }]
  const runs = encodeRunState(machine.runState)
  const afterUndo = machine.setting.isLive
    ? { rolledBack: encodeRunState(withPastRuns(runState, machine.runState)) }
    : {}
  if (runs !== encodeRunState(runState)) texts.push({ name: RUN_STATE_FILE, text: runs, ...afterUndo })
  texts.push(await savedContextText(deps.stateDirectory, made))
  texts.push({ name: PARAMETERS_FILE, text: encodeParameters(request.context, planned.origins) })
  // The inventory has adopted these packages.
  texts.push({ name: INTERRUPTED_FILE, text: null })
  if (planned.waitingFor.length === 0) texts.push({ name: USAGE_FILE, text: encodeUsage(made.usage) })
  await transaction.commit(texts, { finishedAt: deps.clock.now(), isWorthUndo: before?.digest !== context?.digest })
}

/** A context with placeholders is saved so that it can be replanned when cluster values change. */
async function savedContextText(stateDirectory: string, { request, planned }: FinishedApply): Promise<StateText> {
  const { context, text, isStrict } = request
  const before = await readSavedContext(stateDirectory)
  const isAgain = before?.context.digest === context.digest
  const isWaiting = planned.waitingFor.length > 0
  // An apply that has to wait is still owed, even if the values come back unchanged, as they do after a reboot.
  const values = isWaiting ? undefined : Object.fromEntries(planned.values)
  const isStanding = isWaiting || planned.values.size > 0
  return {
    name: SAVED_CONTEXT_FILE,
    text: isStanding ? encodeSavedContext({ context, text, isStrict, values }) : null,
    // Otherwise the agent would reapply the context right after a rollback.
    ...(isAgain ? { rolledBack: null } : {}),
  }
}
