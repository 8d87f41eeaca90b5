import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { changeEntry, syncDirectory } from '../filesystem/disk-change.ts'
import { type Mutation, parentOf } from '../filesystem/entry.ts'
import { syncPath } from '../filesystem/fsync.ts'
import { readStateText, writeStateText } from '../state/state-text.ts'
import { captureBefore } from './before-state.ts'
import { fingerprint } from './fingerprint.ts'
import type { Journal, JournalStep, OnJournalStep, TransactionLog } from './journal.ts'
import type { EffectRecord, IntentRecord, JournalRecord, PackageChange } from './journal-record.ts'
import { readAccountNames } from './keep-accounts.ts'
import { type UndoDeps, type UndoPackages, type UndoResult, undoRecords } from './undo.ts'

/** Dependencies of a transaction. */
export interface TransactionDeps {
  readonly root: string
  readonly stateDirectory: string
  readonly journal: Journal
  /** Runs an undo command on the running system; returns false if it failed. */
  readonly runUndo: (argv: readonly string[]) => Promise<boolean>
  readonly undoPackages: UndoPackages
  /** Replaces `undoPackages` during recovery. */
  readonly recoverPackages: UndoPackages
  readonly recordLocked: UndoDeps['recordLocked']
  readonly onStep?: OnJournalStep | undefined
}

/** Identifies the apply that a transaction belongs to. */
export interface TransactionTitle {
  readonly contextDigest: string
  readonly contextName: string
  /** Epoch milliseconds. */
  readonly startedAt: number
}

/** A state file that describes the machine and is committed together with the changes. */
export interface StateText {
  /** File of the state directory. */
  readonly name: string
  /** Null deletes the file. */
  readonly text: string | null
}

/** A set of changes that are made together or not at all. Nothing is written to disk before the first change. */
export interface Transaction {
  /** Syncs the previous state to the journal, then makes the changes in order. */
  change(mutations: readonly Mutation[]): Promise<void>
  /**
   * Runs `work`, typically a system tool, that changes `paths` by itself. Undo restores each path, and removes it
   * recursively if it did not exist before and is still as `work` left it.
   */
  around<T>(paths: readonly string[], work: () => Promise<T>): Promise<T>
  /** Runs `work` that affects more than files, and records the commands that undo it. */
  effect<T>(effect: Pick<EffectRecord, 'what' | 'undo'>, work: () => Promise<T>): Promise<T>
  /** Runs `work` that installs packages, after recording which ones. */
  changePackages<T>(change: PackageChange, work: () => Promise<T>): Promise<T>
  /** Records a host directory to remove when the transaction is undone. Call it before creating the directory. */
  scratch(path: string): Promise<void>
  /**
   * Commits the changes together with these state files, and deletes the journal.
   * @param finishedAt - epoch milliseconds
   */
  commit(texts: readonly StateText[], finishedAt: number): Promise<void>
  /** Reverts all changes. */
  rollback(): Promise<UndoResult>
}

/** Starts a transaction; nothing is written yet. */
export function createTransaction(deps: TransactionDeps, title: TransactionTitle): Transaction {
  const { root, journal, onStep } = deps
  const records: JournalRecord[] = []
  const token = randomBytes(4).toString('hex')
  let log: TransactionLog | undefined
  let nextIndex = 0

  const around = async <T>(what: JournalStep['what'], work: () => Promise<T>) => {
    onStep?.({ when: 'before', what })
    const result = await work()
    onStep?.({ when: 'after', what })
    return result
  }

  async function openedLog(): Promise<TransactionLog> {
    if (log !== undefined) return log
    const opened = await journal.begin()
    log = opened
    await around('begin', () => opened.append([{ type: 'begin', ...title }], true))
    return opened
  }

  async function append(added: readonly JournalRecord[], isDurable: boolean): Promise<void> {
    const target = await openedLog()
    // Track the records before writing them, so that a partly written record is undone too.
    records.push(...added)
    await target.append(added, isDurable)
  }

  async function intend(mutations: readonly Mutation[], isRecursive: boolean): Promise<readonly IntentRecord[]> {
    const { directory } = await openedLog()
    const intents: IntentRecord[] = []
    for (const mutation of mutations) {
      intents.push(await captureBefore(mutation, { root, directory, index: nextIndex, token, isRecursive }))
      nextIndex += 1
    }
    if (intents.some((intent) => intent.blob !== null)) await syncPath(directory)
    await around('intent', () => append(intents, true))
    return intents
  }

  async function finish(intents: readonly IntentRecord[]): Promise<void> {
    const parents = new Set(intents.map((intent) => parentOf(intent.path)))
    await Promise.all([...parents].map((parent) => syncDirectory(root, parent)))
    const done: JournalRecord[] = []
    for (const { index, path, isRecursive, before } of intents) {
      const after = await fingerprint(root, path, isRecursive && before === null)
      done.push({ type: 'done', index, after })
    }
    await around('done', () => append(done, false))
  }

  return {
    async change(mutations) {
      if (mutations.length === 0) return
      const intents = await intend(mutations, false)
      for (const [number, mutation] of mutations.entries()) {
        const temporary = intents[number]?.temporary ?? ''
        await around('change', () => changeEntry(root, mutation, temporary.slice(temporary.lastIndexOf('/') + 1)))
      }
      await finish(intents)
    },
    async around(paths, work) {
      const intents = await intend(
        paths.map((path) => ({ do: 'remove', path })),
        true,
      )
      try {
        return await around('change', work)
      } finally {
        await finish(intents)
      }
    },
    async effect({ what, undo }, work) {
      const index = nextIndex
      nextIndex += 1
      const accounts = undo.length === 0 && { accounts: await readAccountNames(root) }
      await around('intent', () => append([{ type: 'effect', index, what, undo, ...accounts }], true))
      return around('effect', work)
    },
    async changePackages(change, work) {
      const index = nextIndex
      nextIndex += 1
      const record = { type: 'packages', index, ...change, accounts: await readAccountNames(root) } as const
      await around('intent', () => append([record], true))
      const result = await around('effect', work)
      await around('done', () => append([{ type: 'done', index, after: '' }], true))
      return result
    },
    scratch: (path) => append([{ type: 'scratch', path }], true),
    async commit(texts, finishedAt) {
      for (const { text, name } of texts) {
        const path = join(deps.stateDirectory, name)
        const before = await readStateText(path)
        if (before === text) continue
        await append([{ type: 'state', name, before }], true)
        await around('state', () => writeStateText(path, text))
      }
      if (log === undefined) return
      const { directory } = log
      await around('commit', () => append([{ type: 'commit', finishedAt }], true))
      await log.close()
      log = undefined
      await removeTransaction(deps, directory)
    },
    async rollback() {
      if (log === undefined) return { problems: [], irreversible: [] }
      const { directory } = log
      await log.close()
      return undoTransaction(deps, directory, records)
    },
  }
}

/** Undoes a transaction and deletes it. One that is damaged, or could not be fully undone, is moved aside instead. */
export async function undoTransaction(
  deps: TransactionDeps,
  directory: string,
  records: readonly JournalRecord[],
  isDamaged = false,
): Promise<UndoResult> {
  const result = await undoRecords(undoDepsOf(deps, directory), records)
  if (result.problems.length === 0 && !isDamaged) {
    await removeTransaction(deps, directory)
    return result
  }
  const location = await deps.journal.setAside(directory)
  return { ...result, problems: [...result.problems, `the journal was saved at ${location}`] }
}

function undoDepsOf(deps: TransactionDeps, directory: string) {
  return {
    root: deps.root,
    stateDirectory: deps.stateDirectory,
    directory,
    runProgram: deps.runUndo,
    undoPackages: deps.undoPackages,
    restoreState: (name: string, text: string | null) => writeStateText(join(deps.stateDirectory, name), text),
    recordLocked: deps.recordLocked,
    onStep: deps.onStep,
  }
}

/** Deletes a finished transaction. */
export async function removeTransaction(deps: TransactionDeps, directory: string): Promise<void> {
  deps.onStep?.({ when: 'before', what: 'remove' })
  await deps.journal.remove(directory)
  deps.onStep?.({ when: 'after', what: 'remove' })
}
