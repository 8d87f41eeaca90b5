import type { PackageManager } from '@muster/contexts/distributions/distribution.ts'
import { decodeLines, encodeLine } from '@muster/runtime/files/checked-lines.ts'
import type { Entry } from '../filesystem/entry.ts'

/**
 * One line of the journal. A transaction consists of `begin`, an `intent` (synced before the change) and a `done` for
 * each change, and `commit`.
 */
export type JournalRecord =
  | { readonly type: 'begin'; readonly contextDigest: string; readonly contextName: string; readonly startedAt: number }
  | IntentRecord
  | EffectRecord
  | PackagesRecord
  | ScratchRecord
  | StateRecord
  | { readonly type: 'done'; readonly index: number; readonly after: string }
  | { readonly type: 'commit'; readonly finishedAt: number }

/** The state of a path before its change, with enough information to restore it. */
export interface IntentRecord {
  readonly type: 'intent'
  /** Number of the intent in its transaction, from 0. */
  readonly index: number
  readonly path: string
  readonly before: Entry | null
  /** File in the transaction's directory that holds the previous content (a hard link where possible). */
  readonly blob: string | null
  /** Temporary name of the new file, to be removed after a crash. */
  readonly temporary: string
  /** Previous modification time of the parent directory, restored on undo. */
  readonly parentMtimeMs: number | null
  /**
   * Whether everything under the path is new too (such as a home created by a tool), so that undo removes it
   * recursively unless it has been used since.
   */
  readonly isRecursive: boolean
}

/** A change to the running system, with the commands that undo it on a best-effort basis. */
export interface EffectRecord {
  readonly type: 'effect'
  readonly index: number
  /** Human-readable description. Must not contain secrets. */
  readonly what: string
  /**
   * Commands to run in order; empty if the effect cannot be undone. Must not contain secrets, as they appear in the
   * process list.
   */
  readonly undo: readonly (readonly string[])[]
  /** The accounts before an effect that cannot be undone. A script may install packages, whose accounts must stay. */
  readonly accounts?: AccountNames
}

/** One run of a package manager that installs packages. */
export interface PackageChange {
  readonly manager: PackageManager
  /** Names to install, as the context has them. */
  readonly requested: readonly string[]
  /** Packages that will be new on the machine, including dependencies. */
  readonly added: readonly string[]
}

/** Names of a machine's accounts. */
export interface AccountNames {
  readonly users: readonly string[]
  readonly groups: readonly string[]
}

/** A change to the installed packages. Its `done` record is written once the package manager has finished. */
export interface PackagesRecord extends PackageChange {
  readonly type: 'packages'
  readonly index: number
  /** The accounts before the change. */
  readonly accounts: AccountNames
}

/** A host directory outside the tree that must be removed when the transaction ends. */
export interface ScratchRecord {
  readonly type: 'scratch'
  readonly path: string
}

/** A state file that describes the machine and is therefore replaced as part of the transaction. */
export interface StateRecord {
  readonly type: 'state'
  /** File of the state directory. */
  readonly name: string
  /** Previous content; null if the file did not exist. */
  readonly before: string | null
}

/** Encodes a record as one line. */
export function encodeRecord(record: JournalRecord): string {
  return encodeLine(record)
}

/** The records of a journal file, and whether it is torn or damaged. */
export interface DecodedLog {
  readonly records: readonly JournalRecord[]
  /** The last line is incomplete, so its change never started. */
  readonly isTorn: boolean
  /** An earlier line fails its checksum, due to disk corruption or tampering. */
  readonly isDamaged: boolean
}

/** Decodes a journal file. Damaged lines are skipped and flagged. */
export function decodeLog(text: string): DecodedLog {
  const { values, ...rest } = decodeLines(text)
  // The checksums guarantee that `encodeRecord` wrote these lines.
  return { records: values as JournalRecord[], ...rest }
}
