import type { StaleReason } from './seen-lists.ts'

/** Explains why an access list must be signed again, and what to check first. */
export function formatStaleList(staleReason: StaleReason, client: 'browser' | 'CLI'): string {
  if (staleReason === 'unknown-signer') {
    return 'You removed the browser or CLI that signed this list. Sign it again if these people should have access.'
  }
  const newer =
    staleReason === 'older'
      ? `This ${client} has seen a newer list than the coordinator has. The coordinator was restored from a backup or is hiding a change.`
      : `The cloud agent has a newer list than the coordinator, which was restored from a backup.`
  return `${newer} The list may include people you have since removed: leave them out.`
}
