import { compareVersions, isVersion } from '@muster/protocol/wire/releases/version.ts'
import type { FailedVersion, TrialRecord, UpdateHistory } from './update-history.ts'
import { type Pointers, TRIAL_STARTS } from './version-store.ts'

/** The update state that an agent finds at startup. */
export interface FoundUpdates {
  /** Folder that the launcher has started this agent from; `baked` for the version of the image. */
  readonly runs: string
  /** This program's version. */
  readonly version: string
  readonly pointers: Pointers
  readonly history: UpdateHistory
}

/** Recovery steps, in the order to perform them. `notice` is for the console. */
export interface Recovery {
  /** Set if this agent is on trial. */
  readonly trial: TrialRecord | undefined
  /** The version that failed its trial and was rolled back. */
  readonly failed:
    | { readonly trial: TrialRecord; readonly reason: 'crashed' | 'unreached'; readonly why: string }
    | undefined
  /** Whether the trial in the update history is over. */
  readonly isRecordStale: boolean
  readonly endTrial: boolean
  /** The confirmed version could not be started. */
  readonly forgetCurrent: boolean
  readonly notice: string | undefined
}

const NOTHING: Recovery = {
  trial: undefined,
  failed: undefined,
  isRecordStale: false,
  endTrial: false,
  forgetCurrent: false,
  notice: undefined,
}

/** Determines from the files on disk how to recover from an update that was interrupted at any point. */
export function recoverUpdates(found: FoundUpdates): Recovery {
  const { runs, pointers, history } = found
  const { trial, current } = pointers
  if (trial !== undefined) return trial.folder === runs ? onTrial(found, trial.folder) : afterTrial(found, trial)
  // The history still lists a trial that was already confirmed, or never started.
  const isRecordStale = history.trial !== undefined
  if (current === undefined || current === runs) return { ...NOTHING, isRecordStale }
  const notice = `The confirmed version ${current} could not be started; running ${found.version} (${runs}) instead.`
  return { ...NOTHING, isRecordStale, forgetCurrent: true, notice }
}

function onTrial({ runs, version, pointers, history }: FoundUpdates, folder: string): Recovery {
  if (pointers.current === runs) return { ...NOTHING, isRecordStale: history.trial !== undefined, endTrial: true }
  const trial = history.trial?.folder === folder ? history.trial : trialOf(folder, version)
  return { ...NOTHING, trial }
}

function afterTrial(
  { history, version }: FoundUpdates,
  { folder, startsLeft }: NonNullable<Pointers['trial']>,
): Recovery {
  const trial = history.trial?.folder === folder ? history.trial : trialOf(folder, folder)
  const wasStarted = startsLeft < TRIAL_STARTS
  const why = wasStarted ? 'it crashed' : 'the launcher could not start it'
  const failed = { trial, reason: wasStarted ? ('crashed' as const) : ('unreached' as const), why }
  const notice = folder === '' ? undefined : noticeOf({ version: trial.version, ...failed }, version)
  // The failure is already in the history if the agent died before updating the launcher's files.
  const isKnown = history.trial === undefined && history.failed.some(({ sha256 }) => sha256.startsWith(trial.sha256))
  const isToRemember = folder !== '' && !isKnown
  return { ...NOTHING, failed: isToRemember ? failed : undefined, isRecordStale: true, endTrial: true, notice }
}

/**
 * Reconstructs a trial without the history. The previous version's peers are unknown, and the checksum prefix comes
 * from the folder name.
 */
function trialOf(folder: string, version: string): TrialRecord {
  const reached = { coordinator: false, mesh: false }
  return { version, sha256: /-([0-9a-f]{12})$/.exec(folder)?.[1] ?? folder, folder, reached }
}

/**
 * Returns the last rejected version if it is newer than the running one, to explain why the machine does not have it.
 */
export function lastFailed({ failed }: UpdateHistory, running: string): FailedVersion | undefined {
  const last = failed.at(-1)
  if (last === undefined || !isVersion(running) || !isVersion(last.version)) return last
  return compareVersions(last.version, running) > 0 ? last : undefined
}

/** Formats a console notice; undefined for a version that was never started. */
export function noticeOf(
  { version, reason, why }: Pick<FailedVersion, 'version' | 'reason' | 'why'>,
  running: string,
): string | undefined {
  if (reason === 'self-check') return undefined
  return `Version ${version} was tried and rolled back because ${why}. Running ${running}.`
}
