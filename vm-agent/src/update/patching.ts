import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { LAUNCH_FILE } from '@muster/contexts/bootstrap/layout.ts'
import type { MemberView } from '@muster/mesh/mesh.ts'
import { DAY_MS, MINUTE_MS } from '@muster/protocol/time/units.ts'
import { replacePublicFile } from '@muster/runtime/files/durable-file.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import {
  REBOOT_REQUIRED,
  securityUpdateFiles,
  UPDATES_PROBLEM,
  UPDATES_RUNNING,
  UPDATES_UNIT,
} from '@muster/runtime/upkeep/security-updates.ts'
import { createUseCheck, type UseDeps } from '../sleep/machine-use.ts'

/** Keeps a fixed machine patched. Call it about once a minute. */
export type Patch = (members: readonly Pick<MemberView, 'role' | 'status'>[], signal: AbortSignal) => Promise<void>

/** How long a machine must have been idle before it reboots, so that a pause between two commands does not count. */
const IDLE_MS = 10 * MINUTE_MS
/** Below /run, so that the units always come from the running agent, and an administrator can mask them. */
const UNITS_FOLDER = '/run/systemd/system'

/** Schedules security updates, and reboots for them when the machine is idle. */
export function createPatching(deps: UseDeps & { readonly log: Log }): Patch {
  const { clock, log, root, run } = deps
  const checkUse = createUseCheck(deps)
  const exists = (path: string) => existsSync(join(root, path))
  let isScheduled = false
  let usedAt = clock.monotonic()
  const startedAt = usedAt
  const timeOf = (path: string) => statSync(join(root, path), { throwIfNoEntry: false })?.mtimeMs
  let hasCaughtUp = false

  /** A machine that sleeps soon after each use is never up long enough for the timer. Running updates keep it awake. */
  async function catchUp(signal: AbortSignal): Promise<void> {
    // The login that has woken the machine comes first.
    if (hasCaughtUp || clock.monotonic() - startedAt < MINUTE_MS) return
    const updatedAt = timeOf(UPDATES_PROBLEM) ?? timeOf(LAUNCH_FILE) ?? clock.now()
    if (clock.now() - updatedAt < DAY_MS || (await checkUse(signal)) !== undefined) return
    hasCaughtUp = true
    await run(['systemctl', '--no-block', 'start', `${UPDATES_UNIT}.service`], signal)
  }

  return async (members, signal) => {
    if (!exists(UNITS_FOLDER)) return
    if (!isScheduled) {
      for (const [path, text] of securityUpdateFiles(UNITS_FOLDER, `/run/${UPDATES_UNIT}.sh`))
        await replacePublicFile(join(root, path), text)
      isScheduled = (await run(['systemctl', '--no-block', 'start', `${UPDATES_UNIT}.timer`], signal)) !== undefined
    }
    await catchUp(signal)
    const hasWorkers = members.some(({ role, status }) => role === 'worker' && status !== 'gone' && status !== 'left')
    const isDue = exists(REBOOT_REQUIRED) && !exists(UPDATES_RUNNING)
    // Only Slurm's controller sees all work on the workers. A file server sees none, and HTCondor may have other queues.
    const seesAllWork = async () =>
      !hasWorkers || (await run(['systemctl', 'is-active', 'slurmctld'], signal)) !== undefined
    // What is only scheduled survives a reboot.
    const isIdle = isDue && (await seesAllWork()) && ((await checkUse(signal))?.kind ?? 'scheduled') === 'scheduled'
    if (!isIdle) usedAt = clock.monotonic()
    if (clock.monotonic() - usedAt < IDLE_MS) return
    log.info({}, 'rebooting for security updates')
    await run(['systemctl', 'reboot'], signal)
  }
}
