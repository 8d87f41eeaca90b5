import type { ParameterOrigin } from '@muster/contexts/parameters/origins.ts'
import type { PlanResult } from '@muster/contexts/plan/plan.ts'
import type { ContextReference } from '@muster/protocol/wire/machines/machines.ts'
import type { UsageEntry } from '@muster/protocol/wire/machines/usage.ts'
import type { ApplyDeps, ApplyRequest } from './apply-report.ts'
import type { RecordingMachine } from './create-machine.ts'
import { encodeInventory, INVENTORY_FILE } from './inventory/inventory.ts'
import type { StateText, Transaction } from './journal/transaction.ts'
import type { TargetMachine } from './machine.ts'
import { INTERRUPTED_FILE } from './packages/interrupted.ts'
import { encodePastRuns, PAST_RUNS_FILE } from './scripts/past-runs.ts'
import { APPLIED_CONTEXTS_FILE, encodeAppliedContexts, unlessNoContext } from './state/applied-contexts.ts'
import { encodeRunState, RUN_STATE_FILE } from './state/run-state.ts'
import { encodeSavedContext, SAVED_CONTEXT_FILE } from './state/saved-context.ts'
import { encodeUsage, USAGE_FILE } from './state/saved-usage.ts'

/** An apply whose changes have been made but not yet committed. */
export interface FinishedApply {
  readonly request: ApplyRequest
  readonly planned: Pick<PlanResult, 'waitingFor' | 'values'> & { readonly origins: readonly ParameterOrigin[] }
  readonly machine: RecordingMachine
  /** Whether a step was not done. */
  readonly isPartial: boolean
  readonly usage?: readonly UsageEntry[] | undefined
}

/**
 * Commits an apply together with the state files that describe the result: the inventory, the run state, the
 * context's text and parameters, the usage, and the context to replan.
 */
export async function commitApply(deps: ApplyDeps, transaction: Transaction, made: FinishedApply): Promise<void> {
  const { request, planned, machine } = made
  // While a context waits for cluster values, the previous context remains the current one.
  const context = planned.waitingFor.length > 0 ? machine.inventory.context : unlessNoContext(request.context)
  const texts = [
    ...encodeMachineState(machine, context),
    savedContextText(made),
    await appliedContextsText(deps.stateDirectory, made),
  ]
  // The inventory has adopted these packages.
  texts.push({ name: INTERRUPTED_FILE, text: null })
  if (planned.waitingFor.length === 0) texts.push({ name: USAGE_FILE, text: encodeUsage(made.usage) })
  await transaction.commit(texts, deps.clock.now())
}

/** Encodes what the steps of an apply have recorded on a machine that then has this context. */
export function encodeMachineState(
  machine: TargetMachine,
  context: ContextReference | undefined,
): readonly StateText[] {
  const records = [
    { name: RUN_STATE_FILE, text: machine.runState.size === 0 ? null : encodeRunState(machine.runState) },
    { name: PAST_RUNS_FILE, text: encodePastRuns(machine.pastRuns) },
  ]
  const stateFiles = records.filter(({ text }) => text !== null).map(({ name }) => name)
  const inventory = { ...machine.inventory.finish(context), stateFiles }
  return [...records, { name: INVENTORY_FILE, text: encodeInventory(inventory) }]
}

async function appliedContextsText(
  stateDirectory: string,
  { request: { context, text, isUndo }, planned, isPartial }: FinishedApply,
): Promise<StateText> {
  const filledIn = planned.origins.filter(({ source }) => source === 'given' || source === 'kept')
  const parameters = Object.fromEntries(filledIn.map(({ parameter, value = '' }) => [parameter.key, value]))
  const undo = isUndo !== true ? undefined : isPartial ? 'partial' : 'complete'
  return {
    name: APPLIED_CONTEXTS_FILE,
    text: await encodeAppliedContexts(stateDirectory, { context, text, parameters }, undo),
  }
}

/** A context with placeholders is saved so that it can be replanned when cluster values change. */
function savedContextText({ request, planned }: FinishedApply): StateText {
  const { context, text, isStrict } = request
  const isWaiting = planned.waitingFor.length > 0
  // An apply that has to wait is still owed, even if the values come back unchanged, as they do after a reboot.
  const values = isWaiting ? undefined : Object.fromEntries(planned.values)
  const isStanding = isWaiting || planned.values.size > 0
  return {
    name: SAVED_CONTEXT_FILE,
    text: isStanding ? encodeSavedContext({ context, text, isStrict, values }) : null,
  }
}
