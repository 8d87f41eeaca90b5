import { UPGRADE_NOTES } from '@muster/protocol/release/upgrade-notes.ts'

/** Ends commander's error about an unknown command or option with a line that points to the changelog. */
export function withUpgradeNotes(error: string): string {
  return /^error: unknown (command|option) /.test(error) ? `${error}${UPGRADE_NOTES}\n` : error
}
