import type { Recovery } from '../apply-report.ts'
import type { StoredTransaction } from './journal.ts'
import type { JournalRecord } from './journal-record.ts'
import { removeTransaction, type TransactionDeps, undoTransaction } from './transaction.ts'

/**
 * Rolls back whatever an interrupted apply left behind. Call it first, with the lock held.
 * @returns the result, or undefined if the journal was closed cleanly
 */
export async function recoverJournal(deps: TransactionDeps): Promise<Recovery | undefined> {
  await deps.journal.clearTrash()
  const transactions = await deps.journal.list()
  let recovery: Recovery | undefined
  for (const transaction of [...transactions].reverse()) {
    if (transaction.state === 'open') recovery = (await rollBack(deps, transaction)) ?? recovery
    else await removeTransaction(deps, transaction.directory)
  }
  return recovery
}

async function rollBack(deps: TransactionDeps, transaction: StoredTransaction): Promise<Recovery | undefined> {
  const { directory, records, isDamaged } = transaction
  const result = await undoTransaction({ ...deps, undoPackages: deps.recoverPackages }, directory, records, isDamaged)
  const begin = records.find((record) => record.type === 'begin')
  if (begin === undefined && !isDamaged) return undefined
  const damage = isDamaged ? ['the journal is damaged; any changes that it does not record were not rolled back'] : []
  return {
    contextDigest: begin?.contextDigest ?? 'unknown',
    contextName: begin?.contextName ?? 'unknown',
    startedAt: begin?.startedAt ?? 0,
    changesMade: changesMade(records),
    isComplete: result.problems.length === 0 && !isDamaged,
    problems: [...damage, ...result.problems, ...result.irreversible],
  }
}

/**
 * Counts each file once. It counts intents, which are synced before the change, because a power cut can lose `done`
 * records. The last change may therefore be partial or missing.
 */
function changesMade(records: readonly JournalRecord[]): number {
  const made = records.flatMap((record) => {
    if (record.type === 'intent') return [record.path]
    return record.type === 'effect' || record.type === 'packages' ? [`effect ${record.index}`] : []
  })
  return new Set(made).size
}
