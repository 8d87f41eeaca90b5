import type { Release, ReleaseFile } from '@muster/protocol/wire/releases/release-manifest.ts'
import type { Verdict } from './evaluate-release.ts'
import type { TrialRecord } from './update-history.ts'

/** A release to install. */
export interface Candidate {
  readonly release: Release
  readonly file: ReleaseFile
  readonly folder: string
}

/** The result of an update check. `hint` is the next step for the user. */
export type CheckEnd =
  | { readonly end: 'current'; readonly version: string }
  | { readonly end: 'available'; readonly version: string; readonly why: string }
  | { readonly end: 'refused'; readonly version: string; readonly why: string }
  | { readonly end: 'failed'; readonly code: string; readonly why: string; readonly hint: string | undefined }

/** State of the update state machine. */
export type UpdateState =
  | { readonly phase: 'idle'; readonly last: CheckEnd | undefined }
  | { readonly phase: 'checking' }
  | { readonly phase: 'fetching' | 'testing' | 'waiting' | 'beginning'; readonly candidate: Candidate }
  | { readonly phase: 'restarting'; readonly version: string }
  | { readonly phase: 'trial' | 'confirming'; readonly trial: TrialRecord }
  | { readonly phase: 'rolling-back'; readonly trial: TrialRecord; readonly why: string }

/** An event of `nextUpdate`. */
export type UpdateEvent =
  /** A check is due, or requested. */
  | { readonly type: 'due' }
  /** @param blockedBy - why updates are currently blocked, if they are */
  | {
      readonly type: 'judged'
      readonly verdict: Verdict
      readonly folder: string
      readonly blockedBy: string | undefined
    }
  | { readonly type: 'fetched' | 'works' | 'free' | 'begun' | 'confirmed' | 'rolled-back' }
  /** The new version failed its self-test. */
  | { readonly type: 'broken'; readonly why: string }
  | { readonly type: 'failed'; readonly code: string; readonly message: string; readonly hint: string | undefined }
  /** The trial's result: the version reached all its peers (`healthy`), or ran out of time (`late`). */
  | { readonly type: 'healthy' }
  | { readonly type: 'late'; readonly missing: string }

/** An effect of `nextUpdate`. Each one except `restart` and `remember-broken` produces an event. */
export type UpdateEffect =
  | { readonly type: 'check' | 'restart' }
  | { readonly type: 'fetch' | 'test' | 'wait-until-free' | 'begin'; readonly candidate: Candidate }
  | { readonly type: 'remember-broken'; readonly candidate: Candidate; readonly why: string }
  | { readonly type: 'confirm'; readonly trial: TrialRecord }
  | { readonly type: 'roll-back'; readonly trial: TrialRecord; readonly why: string }

/** A new state and the effects to run. */
export interface UpdateStep {
  readonly state: UpdateState
  readonly effects: readonly UpdateEffect[]
}

/**
 * The update state machine.
 * - Old version: idle → checking → fetching → testing → waiting → beginning → restarting
 * - New version, on success: trial → confirming → idle
 * - New version, on failure: trial → rolling-back → restarting
 *
 * A failure returns to idle with its reason. Unexpected events are ignored.
 */
export function nextUpdate(state: UpdateState, event: UpdateEvent): UpdateStep {
  if (event.type === 'failed') return afterFailure(state, event)
  switch (state.phase) {
    case 'idle':
      return event.type === 'due' ? { state: { phase: 'checking' }, effects: [{ type: 'check' }] } : stay(state)
    case 'checking':
      return event.type === 'judged' ? afterVerdict(event) : stay(state)
    case 'fetching':
      return event.type === 'fetched' ? go('testing', 'test', state.candidate) : stay(state)
    case 'testing':
      if (event.type === 'works') return go('waiting', 'wait-until-free', state.candidate)
      return event.type === 'broken' ? afterBroken(state.candidate, event.why) : stay(state)
    case 'waiting':
      return event.type === 'free' ? go('beginning', 'begin', state.candidate) : stay(state)
    case 'beginning':
      return event.type === 'begun' ? restart(state.candidate.release.version) : stay(state)
    case 'trial':
    case 'confirming':
      return duringTrial(state, event)
    case 'rolling-back':
      return event.type === 'rolled-back' ? restart(state.trial.version) : stay(state)
    case 'restarting':
      return stay(state)
  }
}

function afterVerdict({ verdict, folder, blockedBy }: Extract<UpdateEvent, { type: 'judged' }>): UpdateStep {
  const { version } = verdict.release
  switch (verdict.verdict) {
    case 'current':
      return rest({ end: 'current', version })
    case 'refused':
      return rest({ end: 'refused', version, why: verdict.why })
    case 'newer':
      if (blockedBy !== undefined) return rest({ end: 'available', version, why: blockedBy })
      return go('fetching', 'fetch', { release: verdict.release, file: verdict.file, folder })
  }
}

function afterBroken(candidate: Candidate, why: string): UpdateStep {
  const end = { end: 'refused', version: candidate.release.version, why } as const
  return { state: { phase: 'idle', last: end }, effects: [{ type: 'remember-broken', candidate, why }] }
}

function duringTrial(state: Extract<UpdateState, { phase: 'trial' | 'confirming' }>, event: UpdateEvent): UpdateStep {
  const { phase, trial } = state
  if (phase === 'confirming') {
    return event.type === 'confirmed' ? rest({ end: 'current', version: trial.version }) : stay(state)
  }
  if (event.type === 'healthy') return { state: { phase: 'confirming', trial }, effects: [{ type: 'confirm', trial }] }
  if (event.type !== 'late') return stay(state)
  const why = `it could not reach ${event.missing}, but the previous version could`
  return { state: { phase: 'rolling-back', trial, why }, effects: [{ type: 'roll-back', trial, why }] }
}

/** A step that cannot be saved is retried at the next start. The launcher limits the number of starts. */
function afterFailure(state: UpdateState, event: Extract<UpdateEvent, { type: 'failed' }>): UpdateStep {
  switch (state.phase) {
    case 'confirming':
      return { state: { phase: 'trial', trial: state.trial }, effects: [] }
    case 'rolling-back':
      return restart(state.trial.version)
    case 'trial':
    case 'restarting':
      return stay(state)
    default:
      return rest({ end: 'failed', code: event.code, why: event.message, hint: event.hint })
  }
}

function go(
  phase: 'fetching' | 'testing' | 'waiting' | 'beginning',
  type: 'fetch' | 'test' | 'wait-until-free' | 'begin',
  candidate: Candidate,
): UpdateStep {
  return { state: { phase, candidate }, effects: [{ type, candidate }] }
}

function restart(version: string): UpdateStep {
  return { state: { phase: 'restarting', version }, effects: [{ type: 'restart' }] }
}

function rest(last: CheckEnd): UpdateStep {
  return { state: { phase: 'idle', last }, effects: [] }
}

function stay(state: UpdateState): UpdateStep {
  return { state, effects: [] }
}
