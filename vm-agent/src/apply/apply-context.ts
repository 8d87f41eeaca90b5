import { exampleValues } from '@muster/contexts/parameters/fill-in.ts'
import { type ParameterOrigin, stateOf } from '@muster/contexts/parameters/origins.ts'
import type { Plan } from '@muster/contexts/plan/plan.ts'
import { hasEffect } from '@muster/contexts/resources/change.ts'
import { ApplyError } from './apply-error.ts'
import { applyLocked, withdrawLocked } from './apply-locked.ts'
import type { ApplyDeps, ApplyPreview, ApplyReport, ApplyRequest } from './apply-report.ts'
import type { ApplyWork } from './apply-work.ts'
import { closeReport, type ReportParts, remember } from './close-report.ts'
import { compareWithMachine, rehearse } from './dry-run.ts'
import { newExecution } from './execution.ts'
import { recoverJournal } from './journal/recover-journal.ts'
import { transactionDepsOf } from './journal/transaction-deps.ts'
import { problemsOf } from './outcome.ts'
import { type PreviewRequest, planFor, refusalOf, settingOf } from './plan-request.ts'
import { readOverview } from './read-overview.ts'
import { allowShutdown } from './scripts/defer-shutdown.ts'
import { readUndoRequest } from './state/applied-contexts.ts'
import { takeApplyLock } from './state/apply-lock.ts'
import { checkReplacedState } from './state/check-state.ts'
import { recordRefusal } from './state/record-refusal.ts'
import { prepareStateDirectory } from './state/state-directory.ts'
import { type UnfinishedApply, writeUnfinishedApply } from './state/unfinished-apply.ts'
import { waitForOwner } from './updates/wait-for-owner.ts'

/** Signature of `applyContext`. */
export type ApplyContext = typeof applyContext

/**
 * Applies a context atomically. Any interrupted apply is rolled back first. Each resource is then compared and changed
 * in plan order, and a failure rolls everything back. A context that cannot be planned is rejected before anything
 * changes.
 * @returns the report, whatever the outcome
 * @throws {ApplyError} locked, not-permitted, disk-full, write-failed, state-damaged, state-missing, state-newer - the
 *   lock or the state is unavailable; nothing was changed
 */
export async function applyContext(deps: ApplyDeps, request: ApplyRequest): Promise<ApplyReport> {
  const startedAt = deps.clock.monotonic()
  const { plan, target, ...planned } = await planFor(deps, request)
  if (plan === undefined) {
    const error = refusalOf(planned.diagnostics, request.isStrict)
    const nothing = { execution: newExecution(), runs: [], outcome: 'refused' } as const
    const report = await closeReport(deps, request, { ...planned, ...nothing, error, startedAt })
    if (request.onlyWithdraws !== true) await recordRefusal(deps, report)
    if (request.isAutomatic === true) await withdrawWithExamples(deps, request, planned.origins)
    return report
  }
  const setting = { ...settingOf(deps, request, plan), ...target }
  await prepareStateDirectory(deps.stateDirectory)
  const lock = await takeApplyLock(deps.stateDirectory, {
    waitSeconds: request.waitSeconds ?? 0,
    command: 'muster-agent apply',
    onWait: request.onWait,
    signal: request.signal,
  })
  try {
    const transactionDeps = transactionDepsOf(deps, setting)
    const recovery = await recoverJournal(transactionDeps)
    await checkReplacedState(deps.stateDirectory)
    if (request.isUndo === true) await refuseStaleUndo(deps, request)
    const work = { ...(await compareWithMachine(deps, plan, setting)), setting, transactionDeps, planned }
    const finish = request.onlyWithdraws === true ? withdrawAndReport : applyAndReport
    return await finish(deps, request, work, { recovery, startedAt })
  } finally {
    await lock.release()
  }
}

/**
 * Returns the changes that applying a context would make (a dry run). Writes nothing, not even to the state directory,
 * and runs only read-only queries of the service manager.
 * @throws {ApplyError} if the machine cannot be read or a resource cannot be created at all
 */
export async function previewContext(deps: ApplyDeps, request: PreviewRequest): Promise<ApplyPreview> {
  const { plan, target, diagnostics, waitingFor, origins } = await planFor(deps, request)
  const planned = { diagnostics, waitingFor, parameters: origins.map(stateOf) }
  if (plan === undefined) return { changes: undefined, prompts: [], ...problemsOf(newExecution()), ...planned }
  const setting = { ...settingOf(deps, request, plan), ...target }
  await checkReplacedState(deps.stateDirectory)
  const work = { ...(await compareWithMachine(deps, plan, setting)), setting, planned: { diagnostics, waitingFor } }
  const { execution, prompts } = await rehearse(deps, request, work)
  const overview = await readOverview(deps, request.context, { plan, changes: execution.changes, prompts })
  return { changes: execution.changes, overview, prompts, ...problemsOf(execution), ...planned }
}

/** What a report says about the time before the first change. */
type ApplyStart = Pick<ReportParts, 'recovery' | 'startedAt'>

async function applyAndReport(
  deps: ApplyDeps,
  request: ApplyRequest,
  work: ApplyWork,
  start: ApplyStart,
): Promise<ApplyReport> {
  const { plan, setting, planned } = work
  const waiting = await waitForOwner(deps, request, work)
  const isResumable = setting.isLive && waiting === undefined
  await writeUnfinishedApply(deps.stateDirectory, isResumable ? resumableOf(request, plan) : undefined)
  const result = waiting ?? (await applyLocked(deps, request, work))
  await writeUnfinishedApply(deps.stateDirectory, undefined)
  const report = await closeReport(deps, request, { ...result, ...planned, ...start })
  // Like other refusals, a manual apply that has changed nothing must not become the machine's state.
  const isRefused = waiting !== undefined && request.isAutomatic !== true && !hasEffect(report.changes)
  if (!isRefused) await remember(deps, report, request.isUndo === true ? 'undo' : 'apply')
  await allowShutdown(setting)
  return report
}

async function withdrawAndReport(
  deps: ApplyDeps,
  request: ApplyRequest,
  work: ApplyWork,
  start: ApplyStart,
): Promise<ApplyReport> {
  const withdrawn = await withdrawLocked(deps, request, work)
  const report = await closeReport(deps, request, { ...withdrawn, ...work.planned, diagnostics: [], ...start })
  if (report.summary.outcome !== 'unchanged') await remember(deps, report, 'withdrawal')
  return report
}

/** Withdrawing access does not wait for missing parameters either. Examples take their place, to get a plan. */
async function withdrawWithExamples(
  deps: ApplyDeps,
  request: ApplyRequest,
  origins: readonly ParameterOrigin[],
): Promise<void> {
  const examples = exampleValues(origins.filter(({ source }) => source === 'missing').map(({ parameter }) => parameter))
  if (examples.size === 0 || request.examples !== undefined) return
  const parameters = { ...request.parameters, ...Object.fromEntries(examples) }
  await applyContext(deps, { ...request, parameters, examples: [...examples.values()], onlyWithdraws: true })
}

/** @throws {ApplyError} refused - another apply has finished since the undo was requested */
async function refuseStaleUndo({ stateDirectory }: ApplyDeps, { text }: ApplyRequest): Promise<void> {
  if ((await readUndoRequest(stateDirectory)).text === text) return
  throw new ApplyError('refused', 'another context was applied in the meantime', {
    hint: 'Check the plan of the undo again.',
  })
}

function resumableOf(request: ApplyRequest, plan: Plan): UnfinishedApply | undefined {
  const { text, context, parameters, isStrict, isUndo, isAutomatic, resumptions } = request
  if (resumptions === undefined || !plan.resources.some(({ kind }) => kind === 'package')) return undefined
  return {
    text,
    context,
    isStrict,
    resumptions,
    ...(parameters && { parameters }),
    ...(isUndo && { isUndo }),
    ...(isAutomatic && { isAutomatic }),
  }
}
