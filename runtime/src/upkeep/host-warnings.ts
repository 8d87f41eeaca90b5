import { statSync } from 'node:fs'
import { readFile, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { formatTime } from '@muster/protocol/format/time.ts'
import { DAY_MS } from '@muster/protocol/time/units.ts'
import type { HostWarning } from '@muster/protocol/wire/clusters/upkeep.ts'
import { isoTime } from '../time/iso-time.ts'
import { REBOOT_DEADLINE_DAYS, REBOOT_REQUIRED, UPDATES_PROBLEM } from './security-updates.ts'

/** A disk is nearly full below this percentage of free space or inodes. */
const LOW_FREE_PERCENT = 10
/** A disk with this much free space is not, however large it is. */
const AMPLE_BYTES = 10 * 2 ** 30

/** Reads when logins stop postponing a pending reboot, in epoch milliseconds. Undefined if none is pending. */
export function readRebootDeadline(root: string): number | undefined {
  const file = statSync(join(root, REBOOT_REQUIRED), { throwIfNoEntry: false })
  // Package scripts touch the file again. Older kernels have no birth time in /run.
  return file && Math.min(file.mtimeMs, file.birthtimeMs || file.mtimeMs) + REBOOT_DEADLINE_DAYS * DAY_MS
}

/** Reads the state of a host's security updates. */
export async function readUpdateWarnings(root: string): Promise<readonly HostWarning[]> {
  const problem = (await readFile(join(root, UPDATES_PROBLEM), 'utf8').catch(() => '')).trim().slice(0, 100)
  const warnings: HostWarning[] = []
  if (problem !== '') warnings.push({ type: 'updates-failing', message: `security updates are failing: ${problem}` })
  const deadline = readRebootDeadline(root)
  if (deadline !== undefined) {
    const message = `a reboot for security updates is pending, and waits for logins only until ${formatTime(isoTime(deadline))}`
    warnings.push({ type: 'reboot-pending', message })
  }
  return warnings
}

/** Checks the space of a local disk. The message has no current figure, so that it does not change with every write. */
export async function readDiskWarnings(title: string, path: string): Promise<readonly HostWarning[]> {
  const { bavail = 0, blocks = 0, bsize = 0, ffree = 0, files = 0 } = (await statfs(path).catch(() => undefined)) ?? {}
  const isLow = (free: number, total: number) => free * 100 < total * LOW_FREE_PERCENT
  const isSpaceLow = isLow(bavail, blocks) && bavail * bsize < AMPLE_BYTES
  if (!isSpaceLow && !isLow(ffree, files)) return []
  const message = `its ${title} has less than ${LOW_FREE_PERCENT}% of its ${isSpaceLow ? 'space' : 'inodes'} left`
  return [{ type: 'disk-low', message }]
}
