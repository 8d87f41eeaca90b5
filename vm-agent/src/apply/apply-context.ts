import { originsOf, type ParameterOrigin, stateOf } from '@muster/contexts/parameters/origins.ts'
import type { Plan, PlanResult } from '@muster/contexts/plan/plan.ts'
import { planContext } from '@muster/contexts/plan/plan-context.ts'
import { hasEffect } from '@muster/contexts/resources/change.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import { type Diagnostic, isError } from '@muster/contexts/userdata/diagnostic.ts'
import type { ApplySummary } from '@muster/protocol/wire/machines.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { SYSTEM_PATH } from '@muster/runtime/process/system-environment.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { ApplyError, fileFault } from './apply-error.ts'
import { rememberApply } from './apply-history.ts'
import { takeApplyLock } from './apply-lock.ts'
import type { ApplyDeps, ApplyPreview, ApplyReport, ApplyRequest, Recovery } from './apply-report.ts'
import { commitApply } from './commit-apply.ts'
import { createApplyMachine, createPreviewMachine, type NotedMachine, runTool } from './create-machine.ts'
import { type ExecuteOptions, type Execution, executePlan, type PlanLack } from './executor.ts'
import { createJournal } from './journal.ts'
import { parametersFor } from './kept-parameters.ts'
import type { ApplySetting } from './machine.ts'
import { recollect, removeUnneededContents } from './memory/recollect.ts'
import { recoverJournal } from './open-journal.ts'
import { rememberRefusal } from './remember-refusal.ts'
import { reportLines } from './report-lines.ts'
import { prepareStateDirectory } from './state-directory.ts'
import { createTransaction, type Transaction, type TransactionDeps } from './transaction.ts'
import { countFailures } from './warning-codes.ts'

/** Options of a preview. */
export type PreviewRequest = Pick<
  ApplyRequest,
  'text' | 'found' | 'context' | 'parameters' | 'isStrict' | 'isForced' | 'signal'
>

/** Signature of `applyContext`. */
export type ApplyContext = typeof applyContext

/**
 * Makes the machine what a context says, or leaves it as it was.
 *
 * An apply that had not ended is taken back first. Then each resource is compared and changed in the order of the plan;
 * a failure takes everything back. A context with errors is refused before anything is touched.
 *
 * @returns the report, whatever the outcome
 * @throws {ApplyError} locked, not-permitted, disk-full, write-failed - before anything was changed: the lock or the
 *   state directory cannot be had
 */
export async function applyContext(deps: ApplyDeps, request: ApplyRequest): Promise<ApplyReport> {
  const startedAt = deps.clock.monotonic()
  const { plan, ...planned } = await planFor(deps, request)
  if (plan === undefined) {
    const error = refusalOf(planned.diagnostics, request.isStrict)
    const nothing = { execution: newExecution(), runs: [], outcome: 'refused' } as const
    const report = closeReport(deps, request, { ...planned, ...nothing, error, startedAt })
    await rememberRefusal(deps, report)
    return report
  }
  const setting = settingOf(deps, request, plan)
  await prepareStateDirectory(deps.stateDirectory)
  const lock = await takeApplyLock(deps.stateDirectory, {
    waitSeconds: request.waitSeconds ?? 0,
    command: 'muster-agent apply',
    now: deps.clock.now(),
    path: setting.path,
    onWait: request.onWait,
    signal: request.signal,
  })
  try {
    const transactionDeps = transactionDepsOf(deps, setting)
    const recovery = await recoverJournal(transactionDeps)
    const result = await applyLocked(deps, request, { setting, transactionDeps, plan, planned })
    const report = closeReport(deps, request, { ...result, ...planned, recovery, startedAt })
    await remember(deps, transactionDeps, report)
    return report
  } finally {
    await lock.release()
  }
}

/**
 * Returns the changes that applying a context would make. Reads only: nothing is written, not even the state directory,
 * and nothing is run but questions to the service manager.
 *
 * @throws {ApplyError} when the machine cannot be read or a resource cannot be made at all
 */
export async function previewContext(deps: ApplyDeps, request: PreviewRequest): Promise<ApplyPreview> {
  const { plan, diagnostics, waitingFor, origins } = await planFor(deps, request)
  const planned = { diagnostics, waitingFor, parameters: origins.map(stateOf) }
  if (plan === undefined) return { changes: undefined, notDone: [], warnings: [], ...planned }
  const machine = createPreviewMachine(settingOf(deps, request, plan), await recollect(deps, { isPreview: true }))
  const execution = newExecution()
  const lack = lackOf({ diagnostics, waitingFor })
  await executePlan(plan, machine, execution, { isStrict: false, lack, canLeaveOut: true })
  return { ...execution, ...planned }
}

function lackOf({ diagnostics, waitingFor }: Pick<PlanResult, 'diagnostics' | 'waitingFor'>): PlanLack | undefined {
  if (diagnostics.some(isError)) return 'errors'
  return waitingFor.length > 0 ? 'waiting' : undefined
}

interface ApplyWork {
  readonly setting: ApplySetting
  readonly transactionDeps: TransactionDeps
  readonly plan: Plan
  readonly planned: PlannedApply
}

/** All of a plan but its resources, and the values that were filled in for it. */
type PlannedApply = Omit<PlanResult, 'plan'> & { readonly origins: readonly ParameterOrigin[] }

interface ApplyResult {
  readonly execution: Execution
  readonly runs: ApplyReport['runs']
  readonly outcome: ApplySummary['outcome']
  readonly error: ApplyError | undefined
}

async function applyLocked(deps: ApplyDeps, request: ApplyRequest, work: ApplyWork): Promise<ApplyResult> {
  const { setting, transactionDeps, plan, planned } = work
  const options = { ...request, lack: lackOf(planned), canLeaveOut: !request.isStrict }
  const execution = newExecution()
  if (request.isStrict) {
    const rehearsal = createPreviewMachine(setting, await recollect(deps, { isPreview: true }))
    const refusal = await strictRefusal(plan, rehearsal, { execution, options })
    if (refusal !== undefined) return { execution, runs: [], outcome: 'refused', error: refusal }
  }
  const title = {
    contextDigest: plan.contextDigest,
    contextName: request.context.name,
    startedAt: deps.clock.now(),
  }
  const transaction = createTransaction(transactionDeps, title)
  const recollection = await recollect(deps, { isPreview: false })
  const machine = createApplyMachine(setting, recollection, transaction)
  try {
    await executePlan(plan, machine, execution, options)
    await commitApply(deps, transaction, { request, planned, machine, ledger: recollection.ledger })
    const outcome = hasEffect(execution.changes) ? 'applied' : 'unchanged'
    return { execution, runs: machine.runs, outcome, error: undefined }
  } catch (error) {
    const ending = await takeBack(transaction, execution)
    // Anything but a failure of the machine is a fault of this program, and must be seen as one.
    if (!(error instanceof ApplyError) && systemCode(error) === undefined) throw error
    return { execution, runs: machine.runs, outcome: ending, error: fileFault(error, deps.stateDirectory, 'used') }
  }
}

/** A strict apply is refused before it touches anything when something in it cannot be done. */
async function strictRefusal(
  plan: Plan,
  machine: NotedMachine,
  { execution, options }: { readonly execution: Execution; readonly options: ExecuteOptions },
): Promise<ApplyError | undefined> {
  const rehearsal = newExecution()
  try {
    await executePlan(plan, machine, rehearsal, { ...options, onProgress: undefined })
    return undefined
  } catch (error) {
    if (!(error instanceof ApplyError)) throw error
    execution.notDone.push(...rehearsal.notDone)
    execution.warnings.push(...rehearsal.warnings)
    return error
  }
}

async function takeBack(transaction: Transaction, execution: Execution) {
  const { problems, irreversible } = await transaction.rollback()
  for (const message of [...problems, ...irreversible])
    execution.warnings.push({ address: 'rollback', code: 'not-taken-back', message })
  return problems.length === 0 ? 'rolled-back' : 'rollback-failed'
}

async function planFor(deps: ApplyDeps, request: PreviewRequest) {
  const { root } = deps
  const facts = await deps.readFacts(request.signal === undefined ? { root } : { root, signal: request.signal })
  const placeholders = (await deps.readPlaceholders?.()) ?? ({ kind: 'no-cluster' } as const)
  const document = decodeContext(request.text, request.found)
  const parameters = await parametersFor(deps.stateDirectory, request, document)
  const result = planContext(document, facts, { isStrict: request.isStrict, placeholders, parameters })
  return { ...result, origins: originsOf(document, parameters) }
}

/** Why nothing of a context is applied. */
function refusalOf(diagnostics: readonly Diagnostic[], isStrict: boolean): ApplyError {
  const missing = diagnostics.find(({ code }) => code === 'parameter-missing')
  if (missing !== undefined) {
    const hint = 'Apply it from its page or with "muster machine apply", and fill it in there.'
    return new ApplyError('parameters-missing', lowerFirst(missing.message), { hint })
  }
  const unfit = diagnostics.find(({ code }) => code === 'parameter-refused')
  if (unfit !== undefined) return new ApplyError('refused', lowerFirst(unfit.message), { hint: 'Give another value.' })
  const message = isStrict ? 'the context has errors' : 'nothing of the context can be used'
  return new ApplyError('refused', message, { hint: 'Correct what is listed; each problem has its line.' })
}

function lowerFirst(text: string): string {
  return text.charAt(0).toLowerCase() + text.slice(1)
}

function settingOf(deps: ApplyDeps, request: PreviewRequest, plan: Plan): ApplySetting {
  const { root, stateDirectory, clock, random } = deps
  return {
    root,
    isLive: root === '/',
    isRoot: process.geteuid?.() === 0,
    stateDirectory,
    contextDigest: plan.contextDigest,
    contextText: request.text,
    isForced: request.isForced ?? false,
    clock,
    random,
    path: deps.path ?? SYSTEM_PATH,
    signal: request.signal ?? new AbortController().signal,
  }
}

/** Dependencies of the journal, taken from those of an apply. */
export function transactionDepsOf(deps: ApplyDeps, setting: Pick<ApplySetting, 'path' | 'clock'>): TransactionDeps {
  const { root, stateDirectory } = deps
  // The way back must not be stopped by what stopped the way there.
  const undoSetting = { path: setting.path, clock: setting.clock, signal: new AbortController().signal }
  return {
    root,
    stateDirectory,
    journal: createJournal(stateDirectory),
    async runUndo(argv) {
      const [program = '', ...rest] = argv
      return (await runTool(undoSetting, { argv: [program, ...rest] })).exitCode === 0
    },
    onStep: deps.onJournalStep,
  }
}

interface ReportParts extends ApplyResult, Pick<PlanResult, 'diagnostics' | 'waitingFor'> {
  readonly recovery?: Recovery | undefined
  readonly startedAt: number
}

function closeReport(deps: ApplyDeps, request: ApplyRequest, parts: ReportParts): ApplyReport {
  const { execution, error, waitingFor } = parts
  const isDone = parts.outcome === 'applied' || parts.outcome === 'unchanged'
  const outcome = isDone && waitingFor.length > 0 ? 'waiting' : parts.outcome
  const summary: ApplySummary = {
    finishedAt: isoTime(deps.clock.now()),
    outcome,
    changes: isDone ? execution.changes.filter((change) => change.action !== 'none').length : 0,
    warnings: execution.warnings.length,
    failures: countFailures(execution.warnings),
    notDone: execution.notDone.length + parts.diagnostics.filter(isError).length,
    durationMs: Math.round(deps.clock.monotonic() - parts.startedAt),
    ...(error === undefined ? {} : { errorCode: error.code }),
  }
  const report = {
    context: request.context,
    by: request.by,
    summary,
    diagnostics: parts.diagnostics,
    ...execution,
    runs: parts.runs,
    recovery: parts.recovery,
    waitingFor,
    error: error === undefined ? undefined : errorFacts(error),
  }
  return { ...report, lines: reportLines(report) }
}

function errorFacts(error: ApplyError) {
  const { code, message, hint } = error
  return { code, message, ...(hint === undefined ? {} : { hint }) }
}

/** Keeps the report, and clears away what only earlier undos needed. The apply is done by then, whatever comes of this. */
async function remember(deps: ApplyDeps, { journal }: TransactionDeps, report: ApplyReport): Promise<void> {
  const { outcome, changes, warnings, notDone, durationMs } = report.summary
  deps.log.info(
    { outcome, changes, warnings, notDone, durationMs, contextDigest: report.context.digest },
    'apply ended',
  )
  try {
    await rememberApply(deps.stateDirectory, report)
    await removeUnneededContents(deps.stateDirectory, journal)
  } catch (error) {
    if (!(error instanceof ApplyError)) throw error
    deps.log.warn({ code: error.code }, 'cannot save the report of this apply')
  }
}

function newExecution(): Execution {
  return { changes: [], notDone: [], warnings: [] }
}
