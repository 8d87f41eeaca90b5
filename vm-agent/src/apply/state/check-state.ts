import { readInterrupted } from '../packages/interrupted.ts'
import { readPreviousContext } from './applied-contexts.ts'
import { readApplyHistory } from './apply-history.ts'
import { readSavedContext } from './saved-context.ts'
import { readUnfinishedApply } from './unfinished-apply.ts'

/**
 * Reads the state files that an apply replaces only at its end, so that it refuses an unreadable one before its first
 * change, and never overwrites it.
 * @throws {ApplyError} state-damaged, state-newer, not-permitted
 */
export async function checkReplacedState(stateDirectory: string): Promise<void> {
  const readers = [readPreviousContext, readApplyHistory, readSavedContext, readUnfinishedApply, readInterrupted]
  for (const read of readers) await read(stateDirectory)
}
