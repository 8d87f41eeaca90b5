import { join } from 'node:path'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { type Static, Type } from 'typebox'
import type { PackagesRecord } from '../journal/journal-record.ts'
import type { UndoResult } from '../journal/undo.ts'
import { readState, writeStateText } from '../state/state-text.ts'
import { DRIVERS } from './drivers.ts'
import { formatNames, type PackageHost } from './package-manager.ts'
import { waitForLocks } from './wait.ts'

/** Name of the record in the state directory. */
export const INTERRUPTED_FILE = 'interrupted-packages.json'

const Names = Type.Array(Type.String())
const Interrupted = Type.Object({
  manager: Type.Union([Type.Literal('apt'), Type.Literal('dnf')]),
  requested: Names,
  /** Packages that were added, or were about to be. */
  added: Names,
  /** Those of them whose installation did not finish and has not been repaired. */
  unfinished: Names,
})
/** The packages of applies that were interrupted or rolled back, until the inventory has adopted them. */
export type InterruptedPackages = Static<typeof Interrupted>

const FORMAT = storedFormat('vm-agent/interrupted-packages', Interrupted, {
  recovery: 'Move it out of the folder, and let the package manager finish any interrupted installation.',
})

/** Returns undefined if no apply was interrupted after it had changed packages. @throws {ApplyError} */
export async function readInterrupted(stateDirectory: string): Promise<InterruptedPackages | undefined> {
  return readState(join(stateDirectory, INTERRUPTED_FILE), FORMAT)
}

/** Saves the record. @throws {ApplyError} */
export function writeInterrupted(stateDirectory: string, packages: InterruptedPackages): Promise<void> {
  return writeStateText(join(stateDirectory, INTERRUPTED_FILE), JSON.stringify(packages))
}

/**
 * Recovers a journaled change without running the package manager. Recovery delays the agent's start, which systemd
 * times out, and the apply that follows usually needs the same packages.
 */
export async function postponePackages(
  stateDirectory: string,
  { manager, requested, added }: PackagesRecord,
  isFinished: boolean,
): Promise<UndoResult> {
  const known = await readInterrupted(stateDirectory)
  const union = (left: readonly string[] = [], right: readonly string[] = []) => [...new Set([...left, ...right])]
  await writeInterrupted(stateDirectory, {
    manager,
    requested: union(known?.requested, requested),
    added: union(known?.added, added),
    unfinished: union(known?.unfinished, isFinished ? [] : added),
  })
  const what = `the installation of ${formatNames(requested)}, because packages stay installed`
  return { problems: [], irreversible: added.length === 0 ? [] : [`not rolled back: ${what}`] }
}

/** Rolls back a journaled change: the packages stay, except for those that are half installed. */
export async function undoPackages(
  host: PackageHost,
  record: PackagesRecord,
  isFinished: boolean,
): Promise<UndoResult> {
  const failure =
    (await waitForLocks(host)) ?? (await DRIVERS[record.manager].repair(host, isFinished ? [] : record.added))
  return postponePackages(host.setting.stateDirectory, record, isFinished || failure === undefined)
}
