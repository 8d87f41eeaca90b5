import { join } from 'node:path'
import type { Fetch } from '@muster/protocol/api/requester.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { AGENT_VERSION } from '../machine/agent-version.ts'
import { createHttpSource } from './http-source.ts'
import type { CheckEnd, UpdateState } from './next-update.ts'
import { type BusyReason, createUpdatePerformer } from './perform-update.ts'
import { lastFailed, noticeOf, recoverUpdates } from './recover.ts'
import type { ClusterRelease, ReleaseSource } from './release-source.ts'
import { UpdateError } from './update-error.ts'
import {
  type FailedVersion,
  loadUpdateHistory,
  saveUpdateHistory,
  type TrialRecord,
  type UpdateHistory,
  withFailed,
} from './update-history.ts'
import { createUpdateService, type UpdateService } from './update-service.ts'
import { blockedReason, type UpdateSettings } from './update-settings.ts'
import { createVersionStore, type VersionStore } from './version-store.ts'

/** Dependencies of `openUpdates`. */
export interface OpenUpdatesDeps {
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly fetch: Fetch
}

/** Options of `openUpdates`. */
export interface OpenUpdatesOptions {
  readonly root: string
  readonly stateDir: string
  readonly coordinatorUrl: string
  readonly updates: UpdateSettings
  /** Version folder that the launcher started this agent from; undefined if it was started another way. */
  readonly runs: string | undefined
}

/** Hooks into the running agent that decide when it can restart, and restart it. */
export interface UpdateHooks {
  readonly clusterRelease: () => ClusterRelease | undefined
  readonly busyReason: BusyReason
  readonly reached: () => TrialRecord['reached']
  readonly restart: () => void
}

/** Updates of a running agent. */
export interface Updates {
  /** Console notices about a version that was tried. */
  readonly notices: readonly string[]
  service(hooks: UpdateHooks): UpdateService
}

/**
 * Recovers from any unfinished update and creates the update service. Call it before starting other services, so that a
 * version on trial is recognized.
 * @throws {AgentError} state-unusable
 */
export async function openUpdates(deps: OpenUpdatesDeps, options: OpenUpdatesOptions): Promise<Updates> {
  const { clock, log } = deps
  const { stateDir, root, updates, runs } = options
  const store = createVersionStore(stateDir)
  const settled = await settle({ clock, log, store, stateDir }, runs)
  const source = sourceFor(deps, options)
  const facts = { running: AGENT_VERSION, runs: runs ?? 'checkout', channel: updates.channel }
  return {
    notices: settled.notices,
    service(hooks) {
      const blockedBy = () => (runs === undefined ? NO_LAUNCHER : blockedReason(updates, clock.now()))
      const platform = { os: process.platform, arch: process.arch }
      const judge = { running: AGENT_VERSION, runs, platform }
      const performer = createUpdatePerformer(
        { clock, store, source, ...hooks },
        { root, stateDir, channel: updates.channel, judge, blockedBy },
        settled.history,
      )
      const isPeriodic = updates.mode !== 'off' && source !== undefined && runs !== undefined
      const start = settled.state
      const { trialMs } = updates
      const { reached } = hooks
      return createUpdateService({ ...deps, performer, reached }, { start, trialMs, isPeriodic, facts })
    },
  }
}

const NO_LAUNCHER = 'this agent cannot switch versions because it was not started by its systemd service'

/** Returns the configured release source, if any. */
export function sourceFor(
  { clock, fetch }: Pick<OpenUpdatesDeps, 'clock' | 'fetch'>,
  { coordinatorUrl, updates }: Pick<OpenUpdatesOptions, 'coordinatorUrl' | 'updates'>,
): ReleaseSource | undefined {
  const url = updates.url ?? (coordinatorUrl === '' ? undefined : `${coordinatorUrl}/dist`)
  return url === undefined ? undefined : createHttpSource({ clock, fetch }, url)
}

interface SettleDeps {
  readonly clock: Clock
  readonly log: Log
  readonly store: VersionStore
  readonly stateDir: string
}

interface Settled {
  readonly history: UpdateHistory
  readonly state: UpdateState
  readonly notices: readonly string[]
}

/**
 * Cleans up after an update. Write failures are only logged, so that the agent still starts. Exported for crash tests.
 */
export async function settle(deps: SettleDeps, runs: string | undefined): Promise<Settled> {
  const { clock, log, store, stateDir } = deps
  let history = await loadUpdateHistory(stateDir)
  const idle: UpdateState = { phase: 'idle', last: undefined }
  if (runs === undefined) return { history, state: idle, notices: [] }
  const found = { runs, version: AGENT_VERSION, pointers: await store.pointers(), history }
  const recovery = recoverUpdates(found)
  const { failed, trial } = recovery
  if (failed !== undefined) {
    const { version, sha256 } = failed.trial
    const at = isoTime(clock.now())
    history = withFailed(history, { version, sha256, reason: failed.reason, why: failed.why, at })
  } else if (recovery.isRecordStale) history = { ...history, trial: undefined }
  try {
    // Save the history first, or the agent could forget a failed version and try it again.
    if (history !== found.history) await saveUpdateHistory(stateDir, history)
    if (recovery.endTrial) await store.endTrial()
    if (failed?.reason === 'crashed') await removeUnused(store)
    if (recovery.forgetCurrent) await store.forgetCurrent()
  } catch (error) {
    if (!(error instanceof UpdateError) && !isAgentError(error)) throw error
    log.warn({ error, path: join(stateDir, 'versions') }, 'cannot clean up after an update')
  }
  const last = lastFailed(history, AGENT_VERSION)
  const notice = recovery.notice ?? (last && noticeOf(last, AGENT_VERSION))
  if (notice !== undefined) log.warn({ runs }, notice)
  const state: UpdateState =
    trial === undefined ? { phase: 'idle', last: last && endOf(last) } : { phase: 'trial', trial }
  return { history, state, notices: notice === undefined ? [] : [notice] }
}

/** Deletes versions that will never run again, to free disk space. */
async function removeUnused(store: VersionStore): Promise<void> {
  const { current, previous } = await store.pointers()
  const folders = [current, previous].filter((folder) => folder !== undefined)
  await store.tidy({ folders, download: undefined })
}

function endOf({ version, why }: FailedVersion): CheckEnd {
  return { end: 'refused', version, why }
}

function isAgentError(error: unknown): boolean {
  return error instanceof Error && error.name === 'AgentError'
}
