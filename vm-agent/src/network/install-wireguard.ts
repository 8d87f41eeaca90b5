import { findLayout, findSoftware } from '@muster/contexts/distributions/distributions.ts'
import { packageHostOf } from '../apply/apply-context.ts'
import { ApplyError } from '../apply/apply-error.ts'
import type { ApplyDeps } from '../apply/apply-report.ts'
import { DRIVERS } from '../apply/packages/drivers.ts'
import { retryTransient } from '../apply/packages/failures.ts'
import { waitForCloudInit, waitForLocks } from '../apply/packages/wait.ts'
import { takeApplyLock } from '../apply/state/apply-lock.ts'

/** How long to wait for an apply to end. */
const LOCK_WAIT_SECONDS = 1_800

/**
 * Installs WireGuard's packages on a machine that was joined by hand. They belong to no context, because the machine may
 * have none, or one of its owner's. So they stay when it leaves the cluster.
 *
 * @returns why it failed, as a lower-case clause
 * @throws the signal's reason
 */
export async function installWireguard(deps: ApplyDeps, signal: AbortSignal): Promise<string | undefined> {
  const { os } = await deps.readFacts({ root: deps.root, signal })
  const [source, layout] = [findSoftware('wireguard', os), findLayout(os)]
  if (source === undefined || 'reason' in source || layout === undefined)
    return 'Muster has no packages for this distribution'
  const [driver, host] = [DRIVERS[layout.packageManager], packageHostOf(deps, signal)]
  const requests = source.packages.map((name) => ({ name, isMinimal: true }))
  const install = async () => {
    const locked = await waitForLocks(host)
    if (locked !== undefined) return locked
    const stale = await driver.refresh(host)
    const download = await driver.download(host, requests)
    return 'failure' in download ? (stale ?? download.failure) : driver.install(host, requests)
  }
  try {
    // Before the lock, which a script in the user-data may need.
    await waitForCloudInit(host)
    const owner = { command: 'muster-agent run', now: deps.clock.now(), path: host.setting.path }
    const lock = await takeApplyLock(deps.stateDirectory, { ...owner, waitSeconds: LOCK_WAIT_SECONDS, signal })
    const failure = await retryTransient(host, install).finally(() => lock.release())
    return failure && `${driver.name} failed: ${failure.message}`
  } catch (error) {
    signal.throwIfAborted()
    if (error instanceof ApplyError) return error.message
    throw error
  }
}
