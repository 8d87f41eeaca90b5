import { BACKUP_RESULTS } from '@muster/contexts/resources/cluster-setup.ts'
import type { MachineBackup } from '@muster/protocol/wire/clusters/machine-setup.ts'
import { BACKUP_DEFAULTS } from '@muster/protocol/wire/clusters/volumes.ts'

/** How a volume's backups are doing. */
export interface BackupStatus {
  readonly type: 'backup-failing' | 'backup-scheduled'
  readonly message: string
}

const HOUR_MS = 3_600_000

/**
 * Reads the results of a volume's backups. One that hangs or never starts leaves no problem behind, so a success must
 * also be recent.
 *
 * @param read - returns a file's trimmed text, which is empty if it is missing
 * @param now - epoch milliseconds
 */
export async function readBackupStatus(
  { volume, everyHours = BACKUP_DEFAULTS.everyHours }: Pick<MachineBackup, 'volume' | 'everyHours'>,
  read: (path: string) => Promise<string>,
  now: number,
): Promise<BackupStatus> {
  const folder = `${BACKUP_RESULTS}/${volume}`
  const [success, problem] = await Promise.all([read(`${folder}/success`), read(`${folder}/problem`)])
  const last = success === '' ? 'has not been backed up from this machine yet' : `was last backed up at ${success}`
  const message = `the volume ${volume} ${last}`
  if (problem !== '') return { type: 'backup-failing', message: `${message}: ${problem}` }
  // A machine that has slept has had no chance to back up yet.
  const hasJustBooted = Number.parseFloat(await read('/proc/uptime')) * 1000 < HOUR_MS
  return !hasJustBooted && now - Date.parse(success) > (2 * everyHours + 1) * HOUR_MS
    ? { type: 'backup-failing', message: `${message}, and the next backup is overdue` }
    : { type: 'backup-scheduled', message }
}
