import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { download } from './download.ts'
import { evaluateRelease, folderOf, type ReleaseFacts, type Verdict } from './evaluate-release.ts'
import type { Candidate, UpdateEffect, UpdateEvent } from './next-update.ts'
import type { ClusterRelease, ReleaseSource } from './release-source.ts'
import { selfCheck } from './self-check.ts'
import { UpdateError } from './update-error.ts'
import { saveUpdateHistory, type TrialRecord, type UpdateHistory, withFailed, withSeen } from './update-history.ts'
import type { VersionStore } from './version-store.ts'

/** Describes the activity that a restart would interrupt; undefined if the machine is idle. */
export type BusyReason = () => Promise<string | undefined>

/** Dependencies of `createUpdatePerformer`. */
export interface UpdateDeps {
  readonly clock: Clock
  readonly store: VersionStore
  /** Undefined if no update source is configured. */
  readonly source: ReleaseSource | undefined
  readonly clusterRelease?: () => ClusterRelease | undefined
  readonly busyReason: BusyReason
  /** Peers that this version has reached by now. */
  readonly reached: () => TrialRecord['reached']
  /** Exits this process so that the launcher restarts it. */
  readonly restart: () => void
  readonly selfCheck?: typeof selfCheck
  readonly freeBytes?: (path: string) => Promise<number>
}

/** Facts about this agent. */
export interface UpdateFacts {
  readonly root: string
  readonly stateDir: string
  readonly channel: string
  readonly judge: Omit<ReleaseFacts, 'seen' | 'failed' | 'now'>
  /** Returns why updates are currently blocked, if they are. */
  readonly blockedBy: () => string | undefined
}

/** Executes the effects of the update state machine. */
export interface UpdatePerformer {
  /** Resolves with the resulting event. Rejects only on abort or a bug. */
  perform(effect: UpdateEffect, signal: AbortSignal): Promise<UpdateEvent | undefined>
}

/** Stands for the cluster in the update history. No channel can have this name. */
const CLUSTER_CHANNEL = '(cluster)'
/** Interval for checking whether the machine is idle. */
const POLL_INTERVAL_MS = 1_000

export function createUpdatePerformer(deps: UpdateDeps, facts: UpdateFacts, start: UpdateHistory): UpdatePerformer {
  const { clock, store } = deps
  const { stateDir } = facts
  let history = start
  /** Set if the last check was about the cluster's release. */
  let signed: ClusterRelease | undefined

  async function save(changed: UpdateHistory): Promise<void> {
    if (changed === history) return
    await saveUpdateHistory(stateDir, changed)
    history = changed
  }

  async function check(signal: AbortSignal): Promise<UpdateEvent> {
    signed = deps.clusterRelease?.()
    const verdict = await (signed === undefined ? judgeChannel(signal) : judgeSigned(signed.release))
    const folder = verdict.verdict === 'newer' ? folderOf(verdict.release, verdict.file) : ''
    return { type: 'judged', verdict, folder, blockedBy: facts.blockedBy() }
  }

  async function judgeSigned({ version, requestedAt, files }: ClusterRelease['release']): Promise<Verdict> {
    const seen = { channel: CLUSTER_CHANNEL, version, publishedAt: requestedAt }
    // Each request of the owner gets a trial, because the last one may have failed only through power cuts.
    if (!history.seen.some(({ channel, publishedAt }) => channel === CLUSTER_CHANNEL && publishedAt === requestedAt))
      await save(withSeen({ ...history, failed: [] }, seen))
    const known = { ...facts.judge, now: clock.now(), seen: undefined, failed: history.failed }
    return evaluateRelease({ ...seen, commit: '', files }, known)
  }

  async function judgeChannel(signal: AbortSignal): Promise<Verdict> {
    const { channel, root, judge } = facts
    const judgeFacts = { ...judge, now: clock.now() }
    const source = sourceOf(deps)
    // Imported on first use, because signature verification needs a large library.
    const { checkChannel } = await import('./check-channel.ts')
    const { verdict, history: after } = await checkChannel({
      source,
      channel,
      root,
      facts: judgeFacts,
      history,
      signal,
    })
    await save(after)
    return verdict
  }

  async function fetchFile({ file, folder }: Candidate, signal: AbortSignal): Promise<UpdateEvent> {
    await tidy([folder], file.sha256)
    if (await store.isInstalled(folder)) return { type: 'fetched' }
    const { freeBytes } = deps
    const downloadDeps = { source: signed?.source ?? sourceOf(deps), ...(freeBytes === undefined ? {} : { freeBytes }) }
    await download(downloadDeps, file, { path: store.downloadOf(file.sha256), signal })
    await store.install(file.sha256, folder)
    return { type: 'fetched' }
  }

  async function test({ release, folder }: Candidate, signal: AbortSignal): Promise<UpdateEvent> {
    const { root } = facts
    const options = { program: store.programOf(folder), version: release.version, root, stateDir, signal }
    const why = await (deps.selfCheck ?? selfCheck)(clock, options)
    return why === undefined ? { type: 'works' } : { type: 'broken', why }
  }

  async function begin({ release, file, folder }: Candidate): Promise<UpdateEvent> {
    const trial = { version: release.version, sha256: file.sha256, folder, reached: deps.reached() }
    // Save the trial's criteria before pointing the launcher at the new version.
    await save({ ...history, trial })
    await store.beginTrial(folder)
    return { type: 'begun' }
  }

  async function waitUntilFree(signal: AbortSignal): Promise<UpdateEvent> {
    while ((await deps.busyReason()) !== undefined) await clock.sleep(POLL_INTERVAL_MS, signal)
    return { type: 'free' }
  }

  async function confirm({ folder }: TrialRecord): Promise<UpdateEvent> {
    await store.confirm(folder)
    await save({ ...history, trial: undefined, failed: history.failed.filter(({ sha256 }) => !isOf(sha256, folder)) })
    await tidy([], undefined)
    return { type: 'confirmed' }
  }

  async function rollBack({ version, sha256 }: TrialRecord, why: string): Promise<UpdateEvent> {
    // End the trial first, so that the old version runs next even after a crash. Losing the reason costs only one more
    // attempt.
    await store.endTrial()
    await save(withFailed(history, { version, sha256, reason: 'unreached', why, at: timeOf(clock) }))
    return { type: 'rolled-back' }
  }

  /** Deletes everything except the versions that the launcher may start and the one being installed. */
  async function tidy(folders: readonly string[], download: string | undefined): Promise<void> {
    const { current, previous, trial } = await store.pointers()
    const kept = [current, previous, trial?.folder, ...folders].filter((folder) => folder !== undefined)
    await store.tidy({ folders: kept, download })
  }

  async function act(effect: UpdateEffect, signal: AbortSignal): Promise<UpdateEvent | undefined> {
    switch (effect.type) {
      case 'check':
        return check(signal)
      case 'fetch':
        return fetchFile(effect.candidate, signal)
      case 'test':
        return test(effect.candidate, signal)
      case 'wait-until-free':
        return waitUntilFree(signal)
      case 'begin':
        return begin(effect.candidate)
      case 'confirm':
        return confirm(effect.trial)
      case 'roll-back':
        return rollBack(effect.trial, effect.why)
      case 'remember-broken': {
        const { release, file } = effect.candidate
        const failed = { version: release.version, sha256: file.sha256, reason: 'self-check' as const, why: effect.why }
        await save(withFailed(history, { ...failed, at: timeOf(clock) }))
        await tidy([], undefined)
        return undefined
      }
      case 'restart':
        deps.restart()
        return undefined
    }
  }

  return {
    async perform(effect, signal) {
      try {
        return await act(effect, signal)
      } catch (error) {
        signal.throwIfAborted()
        if (!(error instanceof CodedError)) throw error
        return { type: 'failed', code: String(error.code), message: error.message, hint: error.hint }
      }
    },
  }
}

/** @throws {UpdateError} no-source */
function sourceOf({ source }: Pick<UpdateDeps, 'source'>): ReleaseSource {
  if (source !== undefined) return source
  throw new UpdateError('no-source', 'no update source is configured', {
    hint: 'Set "coordinator" or "update_url" in /etc/muster/agent.conf.',
  })
}

function isOf(sha256: string, folder: string): boolean {
  return folder.endsWith(`-${sha256.slice(0, 12)}`)
}

function timeOf(clock: Clock): string {
  return isoTime(clock.now())
}
