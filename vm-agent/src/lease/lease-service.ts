import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Membership } from '../cluster/membership.ts'
import { ORPHAN_TIMEOUT_MS, orphanedSince } from './orphaned-since.ts'
import type { WorkMeter } from './work-meter.ts'

/** Dependencies of `createLeaseService`. */
export interface LeaseDeps {
  readonly clock: Clock
  readonly log: Log
  readonly membership: Pick<Membership, 'mesh'>
  /** Whether a cloud agent created this machine. Other machines are never powered off. */
  isFromCloudAgent(): Promise<boolean>
  readonly hasWorked: WorkMeter
  /** Powers the machine off. @throws if that fails */
  powerOff(): Promise<void>
}

const POLL_INTERVAL_MS = 60_000

/**
 * Powers off an orphaned machine: one whose cloud agent and coordinator are gone, so that nothing else would delete it.
 * Its certificate serves as its lease.
 */
export function createLeaseService(deps: LeaseDeps): Service {
  const { clock, log, membership } = deps
  let since: number | undefined

  const poll = async () => {
    const mesh = membership.mesh()
    if (mesh === undefined || mesh.phase().phase === 'member' || !(await deps.isFromCloudAgent())) {
      since = undefined
      return
    }
    const standing = { isMember: false, membership: mesh.membership(), isBusy: await deps.hasWorked() }
    const now = { wall: clock.now(), monotonic: clock.monotonic() }
    since = orphanedSince(since, standing, now)
    if (since === undefined || now.monotonic - since < ORPHAN_TIMEOUT_MS) return
    // If powering off fails, wait the full timeout again before retrying.
    since = undefined
    log.warn(
      { phase: mesh.phase().phase },
      "this machine's cluster membership is no longer being renewed; powering off",
    )
    await deps.powerOff().catch((error: unknown) => log.error({ error }, 'cannot power off this machine'))
  }

  return {
    name: 'lease',
    async run({ signal, ready }) {
      ready()
      try {
        while (!signal.aborted) {
          await poll()
          await clock.sleep(POLL_INTERVAL_MS, signal)
        }
      } catch (error) {
        if (!signal.aborted) throw error
      }
    },
  }
}
