import { fstatSync } from 'node:fs'
import { ConfigError } from '@muster/runtime/config/config-error.ts'

/**
 * Rejects a console that goes to the systemd journal, where anyone who can read logs would see the PIN.
 * @param journalStream - `JOURNAL_STREAM` from systemd: device and inode of the journal connection
 * @param fd - the descriptor that the console would write to
 * @throws {ConfigError} invalid
 */
export function refuseJournal(journalStream: string | undefined, fd: number): void {
  if (journalStream === undefined || journalStream === '') return
  const { dev, ino } = fstatSync(fd)
  if (journalStream !== `${dev}:${ino}`) return
  throw new ConfigError(
    'invalid',
    'The console is standard output, which goes to the journal and would expose the PIN',
    {
      hint: 'Choose a device with --console (for example /dev/tty1 or /dev/ttyS0), or use --console none with --issue FILE.',
    },
  )
}
