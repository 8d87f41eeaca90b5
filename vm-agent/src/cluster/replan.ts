import { backoffMs } from '@muster/protocol/time/backoff.ts'
import { type Bucket, fullBucket, takeFrom } from '@muster/runtime/async/token-bucket.ts'

/** Timing options for replanning. */
export interface ReplanOptions {
  /** Debounce time before a change is applied. A service that moves changes several values at once. */
  readonly settleMs: number
  /** Maximum total debounce time, however many changes follow. */
  readonly maxSettleMs: number
  /** Number of applies allowed back to back. After that, one per `intervalMs`. */
  readonly burst: number
  readonly intervalMs: number
  /** Initial delay after a failed apply. It doubles with each failure. */
  readonly retryMs: number
  readonly maxRetryMs: number
}

export const DEFAULT_REPLAN: ReplanOptions = {
  settleMs: 300,
  maxSettleMs: 2_000,
  burst: 3,
  intervalMs: 30_000,
  retryMs: 5_000,
  maxRetryMs: 10 * 60_000,
}

/**
 * State of the replan state machine. `desired` and `applied` are fingerprints of the context and its values, now and at
 * the last apply. `desired` is undefined if there is nothing to plan or a value is missing. All times are monotonic
 * milliseconds.
 */
export interface ReplanState {
  readonly options: ReplanOptions
  readonly desired: string | undefined
  readonly applied: string | undefined
  /** Times of the latest and the first change that are not yet applied. */
  readonly changedAt: number
  readonly firstChangedAt: number
  /** Whether an apply by another service is in progress. */
  readonly isBusy: boolean
  /** Fingerprint of the apply in progress. */
  readonly running: string | undefined
  readonly bucket: Bucket
  /** Consecutive failures for the current `desired` fingerprint. */
  readonly failures: number
  readonly retryAt: number
}

/** An event of `nextReplan`. */
export type ReplanEvent =
  | { readonly type: 'compared'; readonly desired: string | undefined; readonly applied: string | undefined }
  | { readonly type: 'busy'; readonly isBusy: boolean }
  | { readonly type: 'ended'; readonly isApplied: boolean }
  | { readonly type: 'tick' }

/** Apply the context with its current values. No other effect is emitted before `ended`. */
export interface ReplanEffect {
  readonly type: 'apply'
  readonly desired: string
}

/** Initial state. @param now - monotonic milliseconds */
export function initialReplan(now: number, options: ReplanOptions = DEFAULT_REPLAN): ReplanState {
  return {
    options,
    desired: undefined,
    applied: undefined,
    changedAt: now,
    firstChangedAt: now,
    isBusy: false,
    running: undefined,
    bucket: fullBucket(rateOf(options), now),
    failures: 0,
    retryAt: now,
  }
}

/**
 * Returns the state after an event, and the apply that is due, if any. Applies never overlap, respect the rate limit
 * and always use the latest values. The last change is always applied eventually.
 */
export function nextReplan(
  state: ReplanState,
  event: ReplanEvent,
  now: number,
): { readonly state: ReplanState; readonly effects: readonly ReplanEffect[] } {
  const noted = note(state, event, now)
  const { desired } = noted
  if (desired === undefined || (dueAt(noted) ?? Number.POSITIVE_INFINITY) > now) return { state: noted, effects: [] }
  const bucket = takeFrom(noted.bucket, rateOf(noted.options), now)
  if (bucket === undefined) return { state: noted, effects: [] }
  return { state: { ...noted, bucket, running: desired }, effects: [{ type: 'apply', desired }] }
}

/** Returns when to send `tick`; undefined if nothing is scheduled. */
export function dueAt(state: ReplanState): number | undefined {
  if (!isOutdated(state) || state.isBusy || state.running !== undefined) return undefined
  const { options, changedAt, firstChangedAt, retryAt } = state
  const settledAt = Math.min(changedAt + options.settleMs, firstChangedAt + options.maxSettleMs)
  return Math.max(settledAt, retryAt, allowedAt(state))
}

function note(state: ReplanState, event: ReplanEvent, now: number): ReplanState {
  switch (event.type) {
    case 'tick':
      return state
    case 'busy':
      return { ...state, isBusy: event.isBusy }
    case 'compared':
      return noteComparison(state, event, now)
    case 'ended': {
      const { running } = state
      if (running === undefined) return state
      if (event.isApplied) return { ...state, running: undefined, applied: running, failures: 0, retryAt: now }
      // A failure does not count if the values have changed since.
      if (running !== state.desired) return { ...state, running: undefined, failures: 0, retryAt: now }
      return { ...state, running: undefined, failures: state.failures + 1, retryAt: now + retryMsOf(state) }
    }
  }
}

function noteComparison(
  state: ReplanState,
  { desired, applied }: Extract<ReplanEvent, { type: 'compared' }>,
  now: number,
): ReplanState {
  // While an apply is running, the state on disk is not final yet.
  const known = state.running === undefined ? applied : state.applied
  if (desired === state.desired) return { ...state, applied: known }
  const firstChangedAt = isOutdated(state) ? state.firstChangedAt : now
  return { ...state, desired, applied: known, changedAt: now, firstChangedAt, failures: 0, retryAt: now }
}

function isOutdated({ desired, applied }: ReplanState): boolean {
  return desired !== undefined && desired !== applied
}

function retryMsOf({ failures, options }: ReplanState): number {
  return backoffMs(failures, options.retryMs, options.maxRetryMs)
}

function rateOf({ burst, intervalMs }: ReplanOptions) {
  return { burst, perSecond: 1000 / intervalMs }
}

function allowedAt({ bucket, options }: ReplanState): number {
  // Round up, so that the bucket has a full token at that time.
  return bucket.left >= 1 ? bucket.at : Math.ceil(bucket.at + (1 - bucket.left) * options.intervalMs) + 1
}
