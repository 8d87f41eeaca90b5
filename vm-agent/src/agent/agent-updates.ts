import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { LAUNCH_FILE } from '@muster/contexts/bootstrap/layout.ts'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { readHolder } from '@muster/runtime/lifecycle/state-lock.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { APPLY_LOCK } from '../apply/state/apply-lock.ts'
import type { ConsoleBody } from '../console/view.ts'
import type { HostService } from '../host/host-service.ts'
import { createMachineFetch } from '../machine/machine-fetch.ts'
import { type ClusterFollower, followCluster } from '../update/follow-cluster.ts'
import { openUpdates } from '../update/open-updates.ts'
import type { Reachability } from '../update/reachability.ts'
import type { UpdateService } from '../update/update-service.ts'
import type { AgentCluster } from './agent-cluster.ts'
import type { AgentSettings } from './agent-settings.ts'

/** Dependencies of `createAgentUpdates`. */
export interface AgentUpdatesDeps {
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly cluster: AgentCluster
  readonly host: HostService
  readonly reachability: Reachability
}

/** Options of `createAgentUpdates`. */
export interface AgentUpdatesOptions {
  readonly settings: AgentSettings
  /** Version folder that the launcher started this agent from; undefined if it was started another way. */
  readonly runs: string | undefined
  /** Stops the agent. */
  readonly signal: AbortSignal
}

/** Self-update support for the running agent. */
export interface AgentUpdates {
  /** Messages to show on the console. */
  readonly notices: readonly string[]
  /** Aborts when the agent must exit, either to stop or to restart as another version. */
  readonly signal: AbortSignal
  /** Whether the agent is exiting to restart as another version. */
  shouldRestart(): boolean
  /** @param body - returns the current console state, which shows whether pairing or an apply is in progress */
  service(body: () => ConsoleBody): UpdateService
  readonly follower: Pick<ClusterFollower, 'service'>
}

/** Duration of a trial on a machine that a cloud agent has launched. The launcher allows 240 s there. */
const LAUNCHED_TRIAL_MS = 180_000

/** @throws {AgentError} state-unusable */
export async function createAgentUpdates(deps: AgentUpdatesDeps, options: AgentUpdatesOptions): Promise<AgentUpdates> {
  const { cluster, reachability } = deps
  const { settings, runs, signal } = options
  const again = new AbortController()
  const isLaunched = existsSync(join(settings.root, LAUNCH_FILE))
  const trialMs = isLaunched ? stretched(deps.clock, LAUNCHED_TRIAL_MS) : settings.updates.trialMs
  const updates = await openUpdates(
    { ...deps, fetch: createMachineFetch() },
    { ...settings, updates: { ...settings.updates, trialMs }, runs },
  )
  const follower = followCluster(deps.host, settings.root)
  return {
    follower,
    notices: updates.notices,
    signal: AbortSignal.any([signal, again.signal]),
    shouldRestart: () => again.signal.aborted,
    service: (body) =>
      updates.service({
        clusterRelease: () => cluster.upkeep.release() ?? follower.release(),
        busyReason: async () => {
          if (cluster.gate.isApplying()) return 'a context is being applied'
          if ((await readHolder(join(settings.stateDir, APPLY_LOCK))) !== undefined)
            return 'another process is applying a context'
          return pairingWork(body())
        },
        reached: () => ({
          coordinator: reachability.hasResponded(),
          mesh: cluster.membership.view()?.phase === 'member' && cluster.upkeep.hasReachedAgent(),
        }),
        restart: () => again.abort(new DOMException('restarting to switch versions', 'AbortError')),
      }),
  }
}

/** Describes pairing or owner activity that a restart would interrupt; undefined if there is none. */
function pairingWork(body: ConsoleBody): string | undefined {
  if (body.kind === 'pin' && body.claimant !== undefined) return 'someone is using the PIN'
  if (body.kind === 'completing') return 'the machine is being paired'
  return body.kind === 'paired' && body.activity.step !== 'idle' ? 'the owner is configuring the machine' : undefined
}
