import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { readSqliteApplicationId } from '@muster/runtime/files/sqlite-header.ts'
import { JournalError } from './journal-error.ts'

/** Name of the journal in a cloud's folder. */
export const JOURNAL_FILE = 'journal.db'

/** "MuJ2" in the header of a journal. Those of the preview versions have none. */
export const JOURNAL_APPLICATION_ID = 0x4d754a32

/**
 * Refuses a state folder that a preview version wrote, and changes nothing in it. Its deployments may depend on
 * records that this version would ignore, so reconciling them could delete machines.
 *
 * @throws {JournalError} older
 */
export async function refuseOldState(stateFolder: string): Promise<void> {
  // The command that needs the folder reports it if it is missing or unreadable.
  for (const cloudId of await readdir(stateFolder).catch(() => [])) {
    if ((await readSqliteApplicationId(join(stateFolder, cloudId, JOURNAL_FILE))) !== 0) continue
    throw new JournalError(
      'older',
      `The state folder ${stateFolder} is from an older version of Muster, which this version cannot read`,
      {
        hint: 'End its clusters with that version, then move the folder away and enroll this agent again.',
      },
    )
  }
}
