import { mkdir, mkdtemp } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { ContextReference } from '@muster/protocol/wire/machines/machines.ts'
import { SYSTEM_PATH } from '@muster/runtime/process/system-environment.ts'
import { startReinstalledDaemons, transactionDepsOf } from './apply-context.ts'
import { ApplyError, toApplyError } from './apply-error.ts'
import type { ApplyDeps, Recovery } from './apply-report.ts'
import { decodeInventory, INVENTORY_FILE } from './inventory/inventory.ts'
import { readPresentContext } from './inventory/prior-state.ts'
import { entryOf, keepContent } from './journal/before-state.ts'
import { fingerprint } from './journal/fingerprint.ts'
import { createJournal, type StoredTransaction } from './journal/journal.ts'
import type { IntentRecord } from './journal/journal-record.ts'
import { recoverJournal } from './journal/recover-journal.ts'
import { type TransactionDeps, undoTransaction } from './journal/transaction.ts'
import { formatKeptDirectory } from './journal/undo.ts'
import { recordRecovery, recordUndo } from './state/apply-history.ts'
import { takeApplyLock } from './state/apply-lock.ts'
import { prepareStateDirectory } from './state/state-directory.ts'
import { writeUnfinishedApply } from './state/unfinished-apply.ts'

/** Options of `rollbackApply`. */
export interface RollbackRequest {
  readonly waitSeconds?: number
  /** Also revert files that were modified after the apply, after saving a copy of each. */
  readonly isForced?: boolean
  readonly onWait?: (holder: string) => void
  readonly signal?: AbortSignal
}

/** The packages that a rollback removes unless something else needs them, and those that it installs again. */
export interface RolledBackPackages {
  readonly removed: readonly string[]
  readonly reinstalled: readonly string[]
}

/** Result of a rollback. */
export interface RollbackReport {
  readonly contextDigest: string
  readonly contextName: string
  /** The machine's context after the rollback. */
  readonly present: ContextReference | undefined
  /** Paths that were restored. */
  readonly paths: readonly string[]
  /** Host paths of the copies of modified files that a forced rollback has made. */
  readonly saved: readonly string[]
  readonly packages: RolledBackPackages
  /** Effects that cannot be undone, such as a script that ran on the live system. */
  readonly irreversible: readonly string[]
  /** Set if an interrupted apply was rolled back instead of the last completed one. */
  readonly recovery: Recovery | undefined
}

/** The changes that a rollback would make. */
export interface RollbackPreview {
  /** The context whose apply would be rolled back. */
  readonly context: ContextReference
  /** Start of that apply, in epoch milliseconds. */
  readonly startedAt: number
  /** The context that the machine has afterwards. */
  readonly comesBack: ContextReference | undefined
  readonly paths: readonly string[]
  readonly packages: RolledBackPackages
  /** Effects that cannot be undone, such as a script that ran on the live system. */
  readonly irreversible: readonly string[]
  /** Paths modified after the apply. The rollback refuses to overwrite them unless forced. */
  readonly changedSince: readonly string[]
}

/** Maximum number of paths listed in an error. */
const MAX_NAMED = 10

/**
 * Rolls back the last apply that changed something.
 * @throws {ApplyError} nothing-to-roll-back; changed-since - unless forced; rollback-failed; locked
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
    await writeUnfinishedApply(deps.stateDirectory, undefined)
    const recovery = await recoverJournal({ ...transactionDeps, recoverPackages: transactionDeps.undoPackages })
    if (recovery !== undefined) {
      await recordRecovery(deps.stateDirectory, recovery, deps.clock.now())
      return recoveredReport(recovery, await readPresentContext(deps.stateDirectory))
    }
    const last = (await transactionDeps.journal.list()).findLast(({ state }) => state === 'committed')
    if (last === undefined) throw nothingToRollBack()
    if (request.isForced !== true) await refuseChanged(deps.root, last)
    const saved = request.isForced === true ? await saveChangedFiles(deps, last) : []
    const context = await contextOf(deps.stateDirectory, last)
    const { problems, irreversible } = await rollBack(deps, transactionDeps, last)
    const [finishedAt, durationMs] = [deps.clock.now(), Math.round(deps.clock.monotonic() - startedAt)]
    const paths = pathsOf(last).filter((path) => !irreversible.includes(formatKeptDirectory(path)))
    await recordUndo(deps.stateDirectory, { context, paths, problems, finishedAt, durationMs })
    if (problems.length > 0) throw rollbackFailed(problems)
    const present = await readPresentContext(deps.stateDirectory)
    return {
      ...titleOf(last),
      present,
      paths,
      saved,
      packages: packagesOf(last.records),
      irreversible,
      recovery: undefined,
    }
  } finally {
    await lock.release()
  }
}

/**
 * Writes a `rollback` record first, so that recovery finishes the rollback after a crash, and then undoes the
 * transaction.
 */
async function rollBack(deps: ApplyDeps, transactionDeps: TransactionDeps, last: StoredTransaction) {
  const record = { type: 'rollback', startedAt: deps.clock.now() } as const
  const log = await transactionDeps.journal.reopen(last.directory)
  deps.onJournalStep?.({ when: 'before', what: 'rollback' })
  await log.append([record], true)
  await log.close()
  deps.onJournalStep?.({ when: 'after', what: 'rollback' })
  const result = await undoTransaction(transactionDeps, last.directory, [...last.records, record])
  const failed = packagesOf(last.records).reinstalled.length === 0 ? [] : await startReinstalledDaemons(deps)
  return { ...result, irreversible: [...result.irreversible, ...failed.map(({ message }) => message)] }
}

/**
 * Returns the changes that `rollbackApply` would make now, without making them.
 * @returns undefined if there is nothing to roll back
 * @throws {ApplyError} not-permitted, journal-damaged
 */
export async function previewRollback(
  deps: Pick<ApplyDeps, 'root' | 'stateDirectory'>,
): Promise<RollbackPreview | undefined> {
  const { root, stateDirectory } = deps
  const last = (await createJournal(stateDirectory).list()).findLast(({ state }) => state === 'committed')
  if (last === undefined) return undefined
  const inventory = last.records.find((record) => record.type === 'state' && record.name === INVENTORY_FILE)
  const present = await readPresentContext(stateDirectory)
  return {
    context: await contextOf(stateDirectory, last),
    startedAt: last.records.find((record) => record.type === 'begin')?.startedAt ?? 0,
    comesBack: inventory?.type === 'state' ? (decodeInventory(inventory.before)?.context ?? undefined) : present,
    paths: pathsOf(last),
    packages: packagesOf(last.records),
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

/** Returns the sorted paths that were modified after the transaction. */
export async function changedSince(root: string, transaction: StoredTransaction): Promise<readonly string[]> {
  const after = new Map<number, string>()
  for (const record of transaction.records) if (record.type === 'done') after.set(record.index, record.after)
  const last = new Map<string, IntentRecord>()
  for (const record of transaction.records) if (record.type === 'intent') last.set(record.path, record)
  const changed: string[] = []
  for (const [path, { index, isRecursive, before }] of last) {
    // A new home that has been used is kept, so nothing in it is at risk.
    if (isRecursive && before === null && (await entryOf(root, path))?.type === 'directory') continue
    const expected = after.get(index)
    if (expected !== undefined && expected !== (await fingerprint(root, path, isRecursive && before === null)))
      changed.push(path)
  }
  return changed.sort()
}

/** Saves the files that were modified after the transaction in the state directory. @returns the paths of the copies */
async function saveChangedFiles(
  { root, stateDirectory }: ApplyDeps,
  transaction: StoredTransaction,
): Promise<readonly string[]> {
  const copies: string[] = []
  let folder: string | undefined
  for (const path of await changedSince(root, transaction)) {
    if ((await entryOf(root, path))?.type !== 'file') continue
    try {
      folder ??= await mkdtemp(join(stateDirectory, 'before-undo-'))
      await mkdir(join(folder, dirname(path)), { recursive: true })
    } catch (error) {
      throw toApplyError(error, stateDirectory, 'written')
    }
    await keepContent(root, path, join(folder, path), false)
    copies.push(join(folder, path))
  }
  return copies
}

async function refuseChanged(root: string, transaction: StoredTransaction): Promise<void> {
  const changed = await changedSince(root, transaction)
  if (changed.length === 0) return
  const named = changed.slice(0, MAX_NAMED).join(', ')
  const more = changed.length > MAX_NAMED ? ` and ${changed.length - MAX_NAMED} more` : ''
  throw new ApplyError('changed-since', `changed since the apply: ${named}${more}`, {
    hint: 'Check these files. --force restores them to their state before the apply, and saves a copy of each first.',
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

function packagesOf(records: StoredTransaction['records']): RolledBackPackages {
  const changes = records.filter((record) => record.type === 'packages')
  const listOf = (key: 'added' | 'removed') => [...new Set(changes.flatMap((change) => change[key]))].sort()
  return { removed: listOf('added'), reinstalled: listOf('removed') }
}

function recoveredReport(recovery: Recovery, present: ContextReference | undefined): RollbackReport {
  if (!recovery.isComplete) throw rollbackFailed(recovery.problems)
  const { contextDigest, problems } = recovery
  const contextName = 'an interrupted apply'
  return {
    contextDigest,
    contextName,
    present,
    paths: [],
    saved: [],
    packages: packagesOf([]),
    irreversible: problems,
    recovery,
  }
}

function rollbackFailed(problems: readonly string[]): ApplyError {
  return new ApplyError('rollback-failed', `some changes could not be rolled back: ${problems.join('; ')}`, {
    hint: 'Restore these manually.',
    details: { problems },
  })
}

/** The error for a rollback when there is no apply to roll back. */
export function nothingToRollBack(): ApplyError {
  return new ApplyError('nothing-to-roll-back', 'there is no apply to roll back', {
    hint: 'Only the last apply that changed something can be rolled back, and only once.',
  })
}
