import { type Static, Type } from 'typebox'
import type { CheckEnd, UpdateState } from './next-update.ts'

const Text = Type.String({ maxLength: 2_000 })
const TextOrNull = Type.Union([Text, Type.Null()])

/** Updates of a running agent, for `status` and `update`. */
export const UpdateStatus = Type.Object({
  /** Version of the running program. */
  running: Text,
  /** Folder that the launcher has started it from. */
  runs: Text,
  phase: Text,
  channel: Text,
  /** The version that the phase is about. */
  available: TextOrNull,
  /** Human-readable status. */
  text: Text,
  hint: TextOrNull,
  /** End of the last check: `current`, `available`, `refused`, `failed`; null before the first one. */
  end: TextOrNull,
  checkedAt: TextOrNull,
})
export type UpdateStatus = Static<typeof UpdateStatus>

/** Converts the state machine's state to a status. */
export function updateStatusOf(
  state: UpdateState,
  facts: Pick<UpdateStatus, 'running' | 'runs' | 'channel' | 'checkedAt'>,
): UpdateStatus {
  const last = state.phase === 'idle' ? state.last : undefined
  return {
    ...facts,
    phase: state.phase,
    available: availableVersion(state) ?? null,
    text: formatUpdate(state).slice(0, 2_000),
    hint: last?.end === 'failed' ? (last.hint ?? null) : null,
    end: last?.end ?? null,
  }
}

/** Formats the update state for display. */
export function formatUpdate(state: UpdateState): string {
  switch (state.phase) {
    case 'idle':
      return state.last === undefined ? 'not checked yet' : formatCheckResult(state.last)
    case 'checking':
      return 'checking for a new version'
    case 'fetching':
      return `downloading ${state.candidate.release.version}`
    case 'testing':
      return `testing ${state.candidate.release.version}`
    case 'waiting':
      return `${state.candidate.release.version} is installed and will start once the machine is idle`
    case 'beginning':
    case 'restarting':
      return 'restarting to switch versions'
    case 'trial':
    case 'confirming':
      return `${state.trial.version} is on trial`
    case 'rolling-back':
      return `rolling back ${state.trial.version}: ${state.why}`
  }
}

function formatCheckResult(last: CheckEnd): string {
  switch (last.end) {
    case 'current':
      return `${last.version} is the latest version on the channel`
    case 'available':
      return `${last.version} is available; ${last.why}`
    case 'refused':
      return `${last.version} is available but was rejected: ${last.why}`
    case 'failed':
      return last.why
  }
}

function availableVersion(state: UpdateState): string | undefined {
  if ('candidate' in state) return state.candidate.release.version
  if ('trial' in state) return state.trial.version
  if (state.phase === 'idle')
    return state.last !== undefined && 'version' in state.last ? state.last.version : undefined
  return state.phase === 'restarting' ? state.version : undefined
}
