import type { Plan } from '@muster/contexts/plan/plan.ts'
import { CLUSTER_ORIGIN } from '@muster/contexts/resources/cluster-setup.ts'
import type { ServiceResource } from '@muster/contexts/resources/resource.ts'
import { addressOf } from '@muster/contexts/resources/resource.ts'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { throwIfStopped } from '../apply-error.ts'
import type { ApplyWarning, NotDone } from '../apply-report.ts'
import type { TargetMachine } from '../machine.ts'
import { hasSystemd, reloadAfterEnabling } from './live-service.ts'
import { unitName } from './unit-files.ts'
import { isRunning, journalHint, readUnitState, type UnitState } from './unit-state.ts'

/** How long a service must have been running to count as working. `systemctl start` succeeds even if it then exits. */
const STABLE_MS = 5_000
/** How long a service may take to become stable. It leaves room for a restart or two. */
const TIMEOUT_MS = 30_000
/** Number of automatic restarts during the check after which a service is not waited for. */
const MAX_RESTARTS = 3
const POLL_MS = 500

/**
 * Plugins whose services need only be running on a member of a cluster. Its probes and health checks decide when it is
 * ready, and keep watching afterward.
 */
const WATCHED_IN_CLUSTERS: ReadonlySet<string> = new Set([CLUSTER_ORIGIN.plugin, 'slurm', 'condor'])

const ADDRESS = 'services'

/**
 * Returns the step that checks again whether a plan's services run, or undefined if it has none. It does not wait for
 * services that have been running for a while.
 */
export function serviceCheck(
  { resources }: Plan,
  machine: TargetMachine,
  reported: { readonly notDone: NotDone[]; readonly warnings: ApplyWarning[] },
) {
  const services = resources.filter((resource) => resource.kind === 'service')
  if (services.length === 0) return undefined
  async function run(): Promise<void> {
    const known = new Set([...reported.notDone, ...reported.warnings].map(({ address }) => address))
    const rest = services.filter((service) => !known.has(addressOf(service)))
    if (!(await hasSystemd(machine))) {
      const reason = `not started or checked: ${machine.setting.isLive ? 'systemd is not running' : 'the target is not the running system'}`
      if (rest.some(({ whenMissing }) => whenMissing !== 'skip'))
        reported.notDone.push({ address: ADDRESS, reason, needsRoot: false, isSkipped: true })
      return
    }
    await reloadAfterEnabling(machine)
    // One at a time: the others age meanwhile, so the waits do not add up.
    for (const service of rest) {
      const unit = unitName(service.unit)
      const problem = await watchUnit(machine, unit, stableMsOf(service, machine))
      if (problem === undefined) continue
      const message = `${unit} ${problem}`
      reported.warnings.push({ address: addressOf(service), code: 'service-failed', message, hint: journalHint(unit) })
    }
  }
  return { address: ADDRESS, summary: 'check that the services keep running', run }
}

function stableMsOf({ origin }: ServiceResource, { setting }: TargetMachine): number {
  return setting.isMember === true && WATCHED_IN_CLUSTERS.has(origin.plugin) ? 0 : STABLE_MS
}

/** Waits until a unit is stable. @returns what is wrong with it otherwise */
export async function watchUnit(
  machine: TargetMachine,
  unit: string,
  stableMs = STABLE_MS,
): Promise<string | undefined> {
  const { clock, signal } = machine.setting
  const startedAt = clock.monotonic()
  const first = await readUnitState(machine, unit)
  // Only an optional service gets here without being installed.
  if (first.load !== 'loaded') return undefined
  // systemd clears it at each restart.
  let failure: string | undefined
  for (let state = first; ; state = await readUnitState(machine, unit)) {
    failure = state.failure ?? failure
    if (state.active === 'failed' || state.active === 'inactive') return whyStopped(state)
    const waitedMs = clock.monotonic() - startedAt
    const seenForMs = state.activeSinceMs === first.activeSinceMs ? waitedMs : 0
    const leftMs = msUntilStable(unit, state, seenForMs, stableMs)
    if (leftMs <= 0) return undefined
    const restarts = state.restarts - first.restarts
    if (waitedMs >= stretched(clock, TIMEOUT_MS) || restarts >= MAX_RESTARTS) {
      if (restarts <= 0 && !state.isRestarting)
        return `is still ${state.active} after ${stretched(clock, TIMEOUT_MS) / 1000} s`
      return `keeps restarting${failure === undefined ? '' : `: it ${failure}`}`
    }
    await clock.sleep(Math.min(POLL_MS, leftMs), signal).catch(() => throwIfStopped(signal))
  }
}

function msUntilStable(unit: string, state: UnitState, seenForMs: number, stableMs: number): number {
  if (!isRunning(state)) return Number.POSITIVE_INFINITY
  // A timer or a socket has no program that could exit.
  if (/\.(timer|socket)$/.test(unit)) return 0
  return Math.ceil(stableMs - Math.max(seenForMs, uptimeMs() - state.activeSinceMs))
}

function whyStopped({ active, failure, isOnDemand }: UnitState): string | undefined {
  if (active === 'failed') return `is not running: it ${failure ?? 'has failed'}`
  // systemd soon forgets which of the two it was.
  return isOnDemand ? undefined : 'is not running: it has exited, or a condition in its unit file is not met'
}

/** `CLOCK_MONOTONIC`, which systemd's timestamps use too. */
function uptimeMs(): number {
  return Number(process.hrtime.bigint() / 1_000_000n)
}
