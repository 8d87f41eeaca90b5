import { findHost, formatAway } from '@muster/clusters/operations/find-host.ts'
import { repeatIfLost } from '@muster/protocol/api/api-error.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { MINUTE_MS } from '@muster/protocol/time/units.ts'
import type { DeployedCloud, MachineReport } from '@muster/protocol/wire/clusters/deployments.ts'
import type { VmAgentRelease } from '@muster/protocol/wire/clusters/upkeep.ts'
import { isUpgrade } from '@muster/protocol/wire/releases/version.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { CliDeps } from '../deps.ts'
import type { DeploymentSource } from './watch-deployment.ts'

/** Where one machine's upgrade stands. */
interface Progress {
  readonly name: string
  readonly state: 'done' | 'pending' | 'skipped' | 'failed'
  readonly reason: string
}

/** How long to wait for the next machine. A version that hangs is rolled back within 6 minutes. */
const PROGRESS_TIMEOUT_MS = 8 * MINUTE_MS
const POLL_INTERVAL_MS = 1000
const MAX_NAMED = 3

/** Waits until every running machine has confirmed a release, or has given it up. @throws {CliError} upgrade-failed */
export async function waitForUpgrade(
  deps: CliDeps,
  source: Pick<DeploymentSource, 'deployment'>,
  release: VmAgentRelease,
): Promise<void> {
  const { terminal, clock, signal } = deps
  const { version } = release
  let [fewest, progressAt] = [Number.POSITIVE_INFINITY, clock.monotonic()]
  for (;;) {
    const { clouds, revision } = await repeatIfLost(() => source.deployment())
    const all = clouds.flatMap((cloud) =>
      cloud.machines
        .filter(({ phase }) => phase === 'joined')
        .map((machine) => ({ name: machine.name, ...progressOf(machine, cloud, release, revision) })),
    )
    const { done = [], pending = [], skipped = [], failed = [] } = Object.groupBy(all, ({ state }) => state)
    if (pending.length > 0 && pending.length < fewest) {
      terminal.note(`Upgrading to Muster ${version}: ${formatCount(pending.length, 'machine')} left`)
      ;[fewest, progressAt] = [pending.length, clock.monotonic()]
    }
    if (pending.length > 0 && clock.monotonic() - progressAt < stretched(clock, PROGRESS_TIMEOUT_MS)) {
      await clock.sleep(POLL_INTERVAL_MS, signal)
      continue
    }
    if (done.length > 0) terminal.note(`Muster ${version} is running on ${formatCount(done.length, 'machine')}.`)
    if (skipped.length > 0) terminal.warn(`not upgraded yet: ${formatReasons(skipped)}.`)
    if (failed.length + pending.length === 0) return
    throw new CliError(
      'upgrade-failed',
      `The upgrade to Muster ${version} failed on ${formatReasons([...failed, ...pending])}`,
      {
        hint: 'Those machines keep their previous version, and your other changes are deployed. "muster up" tries again.',
      },
    )
  }
}

function progressOf(
  machine: MachineReport,
  cloud: DeployedCloud,
  release: VmAgentRelease,
  revision: number,
): Omit<Progress, 'name'> {
  const { upkeep, condition } = machine
  if (upkeep !== undefined && upkeep.isOnTrial !== true && !isUpgrade(upkeep.version, release.version))
    return { state: 'done', reason: '' }
  if (!cloud.isOnline) return { state: 'skipped', reason: `the agent of ${cloud.name} is offline` }
  const away = formatAway(findHost(cloud, machine))
  if (away !== undefined) return { state: 'skipped', reason: away }
  // The deployment wakes a machine that is asleep.
  if (condition?.type === 'stopped' && (cloud.revision ?? 0) >= revision && condition.stopReason !== 'asleep')
    return { state: 'skipped', reason: 'it is stopped, and upgrades when it starts' }
  if (upkeep?.upgrade?.requestedAt !== release.requestedAt)
    return { state: 'pending', reason: 'it has not confirmed the new version' }
  const { state, reason } = upkeep.upgrade
  return { state: state === 'retrying' ? 'pending' : state, reason }
}

function formatReasons(machines: readonly Progress[]): string {
  const named = machines.slice(0, MAX_NAMED).map(({ name, reason }) => `${name} (${reason})`)
  return printable(named.join(', ') + (machines.length > MAX_NAMED ? ` and ${machines.length - MAX_NAMED} more` : ''))
}
