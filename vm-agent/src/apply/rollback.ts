import type { ContextReference } from '@muster/protocol/wire/machines.ts'
import { SYSTEM_PATH } from '@muster/runtime/process/system-environment.ts'
import { transactionDepsOf } from './apply-context.ts'
import { ApplyError } from './apply-error.ts'
import { rememberRecovery, rememberUndo } from './apply-history.ts'
import { takeApplyLock } from './apply-lock.ts'
import type { ApplyDeps, Recovery } from './apply-report.ts'
import { fingerprint } from './fingerprint.ts'
import { createJournal, type StoredTransaction } from './journal.ts'
import type { IntentRecord } from './journal-record.ts'
import { decodeMemory, MEMORY_FILE } from './memory/machine-memory.ts'
import { readPresentContext } from './memory/recollect.ts'
import { recoverJournal } from './open-journal.ts'
import { prepareStateDirectory } from './state-directory.ts'
import { type TransactionDeps, undoTransaction } from './transaction.ts'

/** How to roll back. */
export interface RollbackRequest {
  readonly waitSeconds?: number
  /** Sign-in name of a guest who wants it, for the history. @default the owner */
  readonly by?: string | undefined
  /** Take back also what somebody else has changed since. */
  readonly isForced?: boolean
  readonly onWait?: (holder: string) => void
  readonly signal?: AbortSignal
}

/** Result of a rollback. */
export interface RollbackReport {
  readonly contextDigest: string
  readonly contextName: string
  /** The context that the machine has since. */
  readonly present: ContextReference | undefined
  /** Paths that were brought back. */
  readonly paths: readonly string[]
  /** Effects that cannot be undone, such as a script that ran on the live system. */
  readonly irreversible: readonly string[]
  /** Set when this took back an apply that had not ended, instead of the last one that had. */
  readonly recovery: Recovery | undefined
}

/** The changes that an undo would make; nothing was written. */
export interface RollbackPreview {
  /** The context whose apply is taken back. */
  readonly context: ContextReference
  /** Epoch milliseconds at which that apply began. */
  readonly startedAt: number
  /** The context that the machine has afterwards. */
  readonly comesBack: ContextReference | undefined
  readonly paths: readonly string[]
  /** Effects that cannot be undone, such as a script that ran on the live system. */
  readonly irreversible: readonly string[]
  /** Paths that somebody has changed since the apply: the undo refuses to lose that, unless it is forced. */
  readonly changedSince: readonly string[]
}

/** Most paths that an error names. */
const MAX_NAMED = 10

/**
 * Takes the last apply that changed something back.
 *
 * @throws {ApplyError} nothing-to-roll-back · changed-since - and not forced · rollback-failed · locked
 */
export async function rollbackApply(deps: ApplyDeps, request: RollbackRequest = {}): Promise<RollbackReport> {
  const startedAt = deps.clock.monotonic()
  const setting = { path: deps.path ?? SYSTEM_PATH, clock: deps.clock }
  const transactionDeps = transactionDepsOf(deps, setting)
  if ((await transactionDeps.journal.list()).length === 0) throw nothingToRollBack()
  await prepareStateDirectory(deps.stateDirectory)
  const lock = await takeApplyLock(deps.stateDirectory, {
    waitSeconds: request.waitSeconds ?? 0,
    command: 'muster-agent rollback',
    now: deps.clock.now(),
    path: setting.path,
    onWait: request.onWait,
    signal: request.signal,
  })
  try {
    const recovery = await recoverJournal(transactionDeps)
    if (recovery !== undefined) {
      await rememberRecovery(deps.stateDirectory, recovery, deps.clock.now())
      return recoveredReport(recovery, await readPresentContext(deps.stateDirectory))
    }
    const last = (await transactionDeps.journal.list()).findLast(({ state }) => state === 'committed')
    if (last === undefined) throw nothingToRollBack()
    if (request.isForced !== true) await refuseChanged(deps.root, last)
    const context = await contextOf(deps.stateDirectory, last)
    const { problems, irreversible } = await takeBack(deps, transactionDeps, last)
    const [finishedAt, durationMs] = [deps.clock.now(), Math.round(deps.clock.monotonic() - startedAt)]
    const paths = pathsOf(last)
    await rememberUndo(deps.stateDirectory, { context, by: request.by, paths, problems, finishedAt, durationMs })
    if (problems.length > 0) throw rollbackFailed(problems)
    const present = await readPresentContext(deps.stateDirectory)
    return { ...titleOf(last), present, paths, irreversible, recovery: undefined }
  } finally {
    await lock.release()
  }
}

/** Says that the transaction is being taken back, so that a start after a crash goes on with that, and does it. */
async function takeBack(deps: ApplyDeps, transactionDeps: TransactionDeps, last: StoredTransaction) {
  const record = { type: 'rollback', startedAt: deps.clock.now() } as const
  const log = await transactionDeps.journal.reopen(last.directory)
  deps.onJournalStep?.({ when: 'before', what: 'rollback' })
  await log.append([record], true)
  await log.close()
  deps.onJournalStep?.({ when: 'after', what: 'rollback' })
  return undoTransaction(transactionDeps, last.directory, [...last.records, record])
}

/**
 * Returns the changes that `rollbackApply` would make now. Reads only.
 *
 * @returns undefined when there is nothing to take back
 * @throws {ApplyError} not-permitted, journal-damaged
 */
export async function previewRollback(
  deps: Pick<ApplyDeps, 'root' | 'stateDirectory'>,
): Promise<RollbackPreview | undefined> {
  const { root, stateDirectory } = deps
  const last = (await createJournal(stateDirectory).list()).findLast(({ state }) => state === 'committed')
  if (last === undefined) return undefined
  const memory = last.records.find((record) => record.type === 'state' && record.name === MEMORY_FILE)
  const present = await readPresentContext(stateDirectory)
  return {
    context: await contextOf(stateDirectory, last),
    startedAt: last.records.find((record) => record.type === 'begin')?.startedAt ?? 0,
    comesBack: memory?.type === 'state' ? (decodeMemory(memory.before)?.context ?? undefined) : present,
    paths: pathsOf(last),
    irreversible: last.records.flatMap((one) => (one.type === 'effect' && one.undo.length === 0 ? [one.what] : [])),
    changedSince: await changedSince(root, last),
  }
}

/** The context of an apply, with its version if the machine still has it. */
async function contextOf(stateDirectory: string, transaction: StoredTransaction): Promise<ContextReference> {
  const { contextDigest: digest, contextName: name } = titleOf(transaction)
  const present = await readPresentContext(stateDirectory)
  return present?.digest === digest ? present : { name, digest }
}

/** Paths of a transaction that are not as it left them, in order; empty when nobody has touched them. */
export async function changedSince(root: string, transaction: StoredTransaction): Promise<readonly string[]> {
  const after = new Map<number, string>()
  for (const record of transaction.records) if (record.type === 'done') after.set(record.index, record.after)
  const last = new Map<string, IntentRecord>()
  for (const record of transaction.records) if (record.type === 'intent') last.set(record.path, record)
  const changed: string[] = []
  for (const [path, { index, isRecursive, before }] of last) {
    const wanted = after.get(index)
    if (wanted !== undefined && wanted !== (await fingerprint(root, path, isRecursive && before === null)))
      changed.push(path)
  }
  return changed.sort()
}

async function refuseChanged(root: string, transaction: StoredTransaction): Promise<void> {
  const changed = await changedSince(root, transaction)
  if (changed.length === 0) return
  const named = changed.slice(0, MAX_NAMED).join(', ')
  const more = changed.length > MAX_NAMED ? ` and ${changed.length - MAX_NAMED} more` : ''
  throw new ApplyError('changed-since', `changed since the apply: ${named}${more}`, {
    hint: 'Look at them; --force brings them back to before the apply, and what was changed since is lost.',
    details: { paths: changed },
  })
}

function titleOf({ records }: StoredTransaction) {
  const begin = records.find((record) => record.type === 'begin')
  return { contextDigest: begin?.contextDigest ?? 'unknown', contextName: begin?.contextName ?? 'unknown' }
}

function pathsOf({ records }: StoredTransaction): readonly string[] {
  return [...new Set(records.flatMap((record) => (record.type === 'intent' ? [record.path] : [])))].sort()
}

function recoveredReport(recovery: Recovery, present: ContextReference | undefined): RollbackReport {
  if (!recovery.isComplete) throw rollbackFailed(recovery.problems)
  const { contextDigest, problems } = recovery
  const contextName = 'an apply that had not ended'
  return { contextDigest, contextName, present, paths: [], irreversible: problems, recovery }
}

function rollbackFailed(problems: readonly string[]): ApplyError {
  return new ApplyError('rollback-failed', `not everything could be taken back: ${problems.join('; ')}`, {
    hint: 'Bring these back by hand.',
    details: { problems },
  })
}

/** The error where there is none. */
export function nothingToRollBack(): ApplyError {
  return new ApplyError('nothing-to-roll-back', 'there is no apply to take back', {
    hint: 'The last apply that changed something can be taken back once.',
  })
}
