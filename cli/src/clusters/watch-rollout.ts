import { type MachineRollout, rolloutOf } from '@muster/clusters/status/rollout.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { MINUTE_MS } from '@muster/protocol/time/units.ts'
import type { CliDeps } from '../deps.ts'
import type { ClusterControl } from './cluster-control.ts'

const POLL_INTERVAL_MS = 1000
/** How long to wait for the machines. One that is still installing its packages takes the longest. */
const ROLLOUT_TIMEOUT_MS = 10 * MINUTE_MS
/** How long a restarted agent and its machines may take to find each other again. */
const RECONNECT_TIMEOUT_MS = 2 * MINUTE_MS

/**
 * Waits until no machine is still on its way to a revision.
 *
 * @param mayReconnect - whether an agent has just restarted, so that its silence is no failure yet
 * @param unaffected - as for `rolloutOf`
 */
export async function watchRollout(
  { terminal, clock, signal }: CliDeps,
  control: Pick<ClusterControl, 'deployment'>,
  revision: number,
  { mayReconnect = false, unaffected = [] }: { mayReconnect?: boolean; unaffected?: readonly string[] } = {},
): Promise<readonly MachineRollout[]> {
  const startedAt = clock.monotonic()
  for (let shown = 0; ; await clock.sleep(POLL_INTERVAL_MS, signal)) {
    const machines = rolloutOf(await control.deployment(), revision, unaffected)
    const waitedMs = clock.monotonic() - startedAt
    const isReconnecting = mayReconnect && waitedMs < stretched(clock, RECONNECT_TIMEOUT_MS)
    const pending = machines.filter(({ state }) => state === 'pending' || (state === 'failed' && isReconnecting)).length
    if (pending === 0 || waitedMs > stretched(clock, ROLLOUT_TIMEOUT_MS)) return machines
    if (pending !== shown) terminal.note(`Waiting for ${formatCount(pending, 'machine')}.`)
    shown = pending
  }
}
