import { aborted } from '@muster/runtime/async/aborted.ts'
import { createNotifier } from '@muster/runtime/async/notifier.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import { type Clock, intervalSignal } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { nextUpdate, type UpdateEvent, type UpdateState } from './next-update.ts'
import type { UpdatePerformer } from './perform-update.ts'
import type { TrialRecord } from './update-history.ts'
import { formatUpdate, type UpdateStatus, updateStatusOf } from './update-status.ts'

/** Mean interval between channel checks. It is jittered by ±50% so that a fleet does not restart all at once. */
const CHECK_INTERVAL_MS = 6 * 3_600_000
/** Interval for checking whether a version on trial has reached its peers. */
const POLL_INTERVAL_MS = 1_000
/** A version on trial must stay up for this time, or for a fifth of its trial if that is shorter. */
const STEADY_MS = 15_000

/** Dependencies of `createUpdateService`. */
export interface UpdateServiceDeps {
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly performer: UpdatePerformer
  /** Peers that this version has reached by now. */
  readonly reached: () => TrialRecord['reached']
}

/** Options of `createUpdateService`. */
export interface UpdateServiceOptions {
  /** `idle`, or `trial` for a new version that is not yet confirmed. */
  readonly start: UpdateState
  readonly trialMs: number
  /** If false, the channel is checked only on request. */
  readonly isPeriodic: boolean
  readonly facts: Pick<UpdateStatus, 'running' | 'runs' | 'channel'>
}

/** Keeps the agent up to date. */
export interface UpdateService extends Service {
  status(): UpdateStatus
  state(): UpdateState
  /** Calls the listener when the status has changed. @returns a function that unsubscribes */
  onChange(listener: () => void): () => void
  /**
   * Checks the channel as soon as possible.
   * @returns a function that reports whether that check finished without a restart
   */
  check(): () => boolean
}

/**
 * Creates the update service. Start it after all others except the systemd notifier, so that a trial begins only once
 * they are ready.
 */
export function createUpdateService(deps: UpdateServiceDeps, options: UpdateServiceOptions): UpdateService {
  const { clock, random, log, performer } = deps
  const { isPeriodic, facts } = options
  const requested = createNotifier()
  const listeners = new Set<() => void>()
  /** Counts of check requests: made so far, covered by the current check, and completed. */
  const requests = { made: 0, taken: 0, completed: 0 }
  let state = options.start
  let checkedAt: string | null = null

  async function handle(event: UpdateEvent, signal: AbortSignal): Promise<void> {
    const events = [event]
    for (let one = events.shift(); one !== undefined; one = events.shift()) {
      const step = nextUpdate(state, one)
      if (step.state !== state) enter(step.state)
      for (const effect of step.effects) {
        const response = await performer.perform(effect, signal)
        if (response !== undefined) events.push(response)
      }
    }
  }

  function enter(entered: UpdateState): void {
    state = entered
    if (entered.phase === 'idle') {
      checkedAt = isoTime(clock.now())
      requests.completed = requests.taken
    }
    log[levelOf(entered)]({ phase: entered.phase }, `update: ${formatUpdate(entered)}`)
    for (const listener of listeners) listener()
  }

  /** Runs until the version on trial is confirmed or times out. */
  async function passTrial(trial: TrialRecord, signal: AbortSignal): Promise<void> {
    const start = clock.monotonic()
    const steadyMs = Math.min(STEADY_MS, options.trialMs / 5)
    while (state.phase === 'trial') {
      await clock.sleep(POLL_INTERVAL_MS, signal)
      const missing = missingOf(trial, deps.reached())
      const upMs = clock.monotonic() - start
      if (missing === undefined && upMs >= steadyMs) await handle({ type: 'healthy' }, signal)
      else if (missing !== undefined && upMs >= options.trialMs) await handle({ type: 'late', missing }, signal)
    }
  }

  /** Waits until a check is due or requested. */
  async function due(waitMs: number, signal: AbortSignal): Promise<void> {
    if (requests.made > requests.taken) return
    if (!isPeriodic) return requested.next(signal)
    const deadline = intervalSignal(clock, waitMs, signal)
    await requested.next(deadline.signal).catch(() => signal.throwIfAborted())
    deadline.cancel()
  }

  async function run(signal: AbortSignal): Promise<void> {
    if (state.phase === 'trial') await passTrial(state.trial, signal)
    // Randomize the first check too, so that machines started together do not check together.
    let waitMs = CHECK_INTERVAL_MS * random.fraction()
    while (state.phase === 'idle') {
      await due(waitMs, signal)
      requests.taken = requests.made
      await handle({ type: 'due' }, signal)
      waitMs = CHECK_INTERVAL_MS * (0.5 + random.fraction())
    }
    // The agent is about to restart, which stops this service.
    await aborted(signal)
  }

  return {
    name: 'updates',
    async run({ signal, ready }) {
      ready()
      try {
        await run(signal)
      } catch (error) {
        if (!signal.aborted) throw error
      }
    },
    state: () => state,
    status: () => updateStatusOf(state, { ...facts, checkedAt }),
    onChange(listener) {
      listeners.add(listener)
      return () => void listeners.delete(listener)
    },
    check() {
      requests.made += 1
      const own = requests.made
      requested.notify()
      return () => requests.completed >= own
    },
  }
}

/** Errors logged only at debug level. They are normal on machines that are not set up for updates. */
const QUIET: ReadonlySet<string> = new Set(['no-keys', 'no-source', 'no-channel'])

function levelOf(state: UpdateState): 'debug' | 'info' | 'warn' {
  if (state.phase === 'checking') return 'debug'
  if (state.phase === 'rolling-back') return 'warn'
  if (state.phase !== 'idle' || state.last === undefined) return 'info'
  const { last } = state
  if (last.end === 'current' || (last.end === 'failed' && QUIET.has(last.code))) return 'debug'
  return last.end === 'available' ? 'info' : 'warn'
}

/** Describes the peers that the previous version had reached but this one has not. */
function missingOf(trial: TrialRecord, reached: TrialRecord['reached']): string | undefined {
  const missing = [
    trial.reached.coordinator && !reached.coordinator ? 'the coordinator' : undefined,
    trial.reached.mesh && !reached.mesh ? 'its cluster' : undefined,
  ].filter((one) => one !== undefined)
  return missing.length === 0 ? undefined : missing.join(' and ')
}
