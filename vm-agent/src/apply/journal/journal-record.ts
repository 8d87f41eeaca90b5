import type { Immutable } from '@muster/protocol/stored/immutable.ts'
import { checkStored, storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { decodeLines, encodeLine } from '@muster/runtime/files/checked-lines.ts'
import { type Static, type TSchema, Type } from 'typebox'

const Names = Type.Array(Type.String())
const Nullable = <S extends TSchema>(schema: S) => Type.Union([schema, Type.Null()])
const Owned = { uid: Type.Integer(), gid: Type.Integer() }

/** An `Entry`. */
const StoredEntry = Type.Union([
  Type.Object({
    type: Type.Literal('file'),
    mode: Type.Integer(),
    size: Type.Integer(),
    mtimeMs: Type.Number(),
    isForeign: Type.Optional(Type.Boolean()),
    ...Owned,
  }),
  Type.Object({ type: Type.Literal('directory'), mode: Type.Integer(), mtimeMs: Type.Number(), ...Owned }),
  Type.Object({ type: Type.Literal('link'), target: Type.String(), ...Owned }),
  Type.Object({ type: Type.Literal('other'), mode: Type.Integer(), ...Owned }),
])

const IntentRecord = Type.Object({
  type: Type.Literal('intent'),
  /** Number of the intent in its transaction, from 0. */
  index: Type.Integer(),
  path: Type.String(),
  before: Nullable(StoredEntry),
  /** File in the transaction's directory that holds the previous content (a hard link where possible). */
  blob: Nullable(Type.String()),
  /** Temporary name of the new file, to be removed after a crash. */
  temporary: Type.String(),
  /** Previous modification time of the parent directory, restored on undo. */
  parentMtimeMs: Nullable(Type.Number()),
  /**
   * Whether everything under the path is new too (such as a home created by a tool), so that undo removes it
   * recursively unless it has been used since.
   */
  isRecursive: Type.Boolean(),
})
/** The state of a path before its change, with enough information to restore it. */
export type IntentRecord = Immutable<Static<typeof IntentRecord>>

const AccountNames = Type.Object({ users: Names, groups: Names })
/** Names of a machine's accounts. */
export type AccountNames = Immutable<Static<typeof AccountNames>>

const EffectRecord = Type.Object({
  type: Type.Literal('effect'),
  index: Type.Integer(),
  /** Human-readable description. Must not contain secrets. */
  what: Type.String(),
  /**
   * Commands to run in order; empty if the effect cannot be undone. Must not contain secrets, as they appear in the
   * process list.
   */
  undo: Type.Array(Names),
  /** The accounts before an effect that cannot be undone. A script may install packages, whose accounts must stay. */
  accounts: Type.Optional(AccountNames),
})
/** A change to the running system, with the commands that undo it on a best-effort basis. */
export type EffectRecord = Immutable<Static<typeof EffectRecord>>

const PackagesRecord = Type.Object({
  type: Type.Literal('packages'),
  index: Type.Integer(),
  manager: Type.Enum(['apt', 'dnf']),
  /** Names to install, as the context has them. */
  requested: Names,
  /** Packages that will be new on the machine, including dependencies. */
  added: Names,
  /** The accounts before the change. */
  accounts: AccountNames,
})
/** A change to the installed packages. Its `done` record is written once the package manager has finished. */
export type PackagesRecord = Immutable<Static<typeof PackagesRecord>>

/** One run of a package manager that installs packages. */
export type PackageChange = Pick<PackagesRecord, 'manager' | 'requested' | 'added'>

const JournalRecord = Type.Union([
  Type.Object({
    type: Type.Literal('begin'),
    contextDigest: Type.String(),
    contextName: Type.String(),
    startedAt: Type.Number(),
  }),
  IntentRecord,
  EffectRecord,
  PackagesRecord,
  // A host directory outside the tree that must be removed when the transaction ends.
  Type.Object({ type: Type.Literal('scratch'), path: Type.String() }),
  // A file of the state directory that the transaction replaces. `before` is null if it did not exist.
  Type.Object({ type: Type.Literal('state'), name: Type.String(), before: Nullable(Type.String()) }),
  Type.Object({ type: Type.Literal('done'), index: Type.Integer(), after: Type.String() }),
  Type.Object({ type: Type.Literal('commit'), finishedAt: Type.Number() }),
])
/**
 * One line of the journal. A transaction consists of `begin`, an `intent` (synced before the change) and a `done` for
 * each change, and `commit`.
 */
export type JournalRecord = Immutable<Static<typeof JournalRecord>>

const FORMAT = storedFormat('vm-agent/journal-record', JournalRecord, {
  recovery:
    'Roll back with the version of the agent that wrote it. Or move its folder away, and check by hand what the interrupted apply has changed.',
})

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

/** Decodes a journal file. Damaged lines are skipped and flagged. @throws {StoredDataError} */
export function decodeLog(text: string, path: string): DecodedLog {
  const { values, ...rest } = decodeLines(text)
  return { records: values.map((value) => checkStored(FORMAT, value, path)), ...rest }
}
