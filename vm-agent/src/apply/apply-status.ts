import { join } from 'node:path'
import type { ContextReference } from '@muster/protocol/wire/machines.ts'
import type { HistoryEntry } from '@muster/protocol/wire/order-messages.ts'
import { describeHolder, readHolder } from '@muster/runtime/lifecycle/state-lock.ts'
import { readApplyHistory } from './apply-history.ts'
import { APPLY_LOCK } from './apply-lock.ts'
import { createJournal } from './journal.ts'
import { readPresentContext } from './memory/recollect.ts'

/** State of a machine as the executor knows it. Reads only. */
export interface ApplyStatus {
  readonly stateDirectory: string
  /** The context that the machine has now. */
  readonly context: ContextReference | undefined
  /** The last apply, or the undo that has taken it back since. */
  readonly lastApply: HistoryEntry | undefined
  /** The apply that `rollback` would take back. */
  readonly undoable:
    | { readonly contextDigest: string; readonly contextName: string; readonly startedAt: number }
    | undefined
  /** An apply or rollback that has not ended and holds no lock: it is taken back by the next one. */
  readonly hasOpenJournal: boolean
  /** The process that is applying now. */
  readonly lockHolder: string | undefined
}

/** @throws {ApplyError} not-permitted - the state directory is closed to this user */
export async function readApplyStatus(stateDirectory: string): Promise<ApplyStatus> {
  const holder = await readHolder(join(stateDirectory, APPLY_LOCK))
  const transactions = await createJournal(stateDirectory).list()
  const [lastApply] = await readApplyHistory(stateDirectory)
  const begin = transactions
    .findLast(({ state }) => state === 'committed')
    ?.records.find((record) => record.type === 'begin')
  return {
    stateDirectory,
    context: await readPresentContext(stateDirectory),
    lastApply,
    undoable:
      begin === undefined
        ? undefined
        : { contextDigest: begin.contextDigest, contextName: begin.contextName, startedAt: begin.startedAt },
    hasOpenJournal: holder === undefined && transactions.some(({ state }) => state === 'open'),
    lockHolder: holder === undefined ? undefined : describeHolder(holder),
  }
}
